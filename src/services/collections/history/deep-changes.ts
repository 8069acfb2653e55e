import {
  decodeEnvelope,
  DEPTH_MAX,
  encodeEnvelope,
  ENVELOPE_DEPTH_MAX,
  isValue,
} from '../../../kit/codec.ts';
import { briefChange, type StoredChange } from './changes.ts';

/*
 * A row may have all the levels of a value, and an entry adds three. A change that is too deep for its entry is therefore
 * stored as a brief change, which has the whole one as bytes. They lie in the change, so that they go when a tab of any
 * release erases its row.
 */

/** The entry and its list of changes take a level each. */
const CHANGE_DEPTH_MAX = DEPTH_MAX - 2;

/** The change as it is stored. An `upgrade` may have made a row that is too deep even for this, and it stays as it is. */
export function packedChange(change: StoredChange): StoredChange {
  const isTooDeep: boolean = !isValue(change, CHANGE_DEPTH_MAX);
  if (!isTooDeep || !isValue(change, ENVELOPE_DEPTH_MAX)) return change;

  const { files } = change;
  return { ...briefChange(change), ...(files && { files }), packed: encodeEnvelope(change) };
}

/** The change that `packedChange` was given. It stays brief if its bytes are damaged. */
export function unpackedChange(change: StoredChange): StoredChange {
  const decoded = change.packed && decodeEnvelope(change.packed);
  return decoded ? (decoded.value as StoredChange) : change;
}
