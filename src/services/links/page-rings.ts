import { Tabring } from '../../index.ts';
import { newSecret, storagePrefixFor } from '../../kit/secrets.ts';
import type { Rings } from './site.ts';

export const PAGE_RINGS: Rings = {
  join: options => Tabring.join(options),
  forget: options => Tabring.forget(options),
  pending: place => Tabring.pending(place),
  secretOf: newSecret,
  idOf: storagePrefixFor,
};
