import { Tabring } from '../../index.ts';
import { countHeldFor, newSecret, storagePrefixFor } from '../../kit/secrets.ts';
import type { Rings } from './site.ts';

export const PAGE_RINGS: Rings = {
  join: options => Tabring.join(options),
  forget: options => Tabring.forget(options),
  pending: async place => (await Tabring.pending(place)) + (await countHeldFor(place)),
  secretOf: newSecret,
  idOf: storagePrefixFor,
};
