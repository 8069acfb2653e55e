import { messageOf } from '../../../kit/errors.ts';
import { pack, unpack as unpackData } from '../../collections/remote/client-side.ts';
import { AccessError } from '../errors.ts';

export { pack };

/** Throws `invalid-argument`, with a text that a client may get, for what `pack` cannot have made. */
export function unpack(packed: unknown): unknown {
  try {
    return unpackData(packed);
  } catch (cause) {
    throw new AccessError('invalid-argument', messageOf(cause), { cause });
  }
}
