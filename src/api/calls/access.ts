import type { PeerOp } from '../../core/peer/contract.ts';
import type { Access } from '../../runtime/bootstrap/own-mark.ts';

/**
 * The option of a transaction that only stores what the page's code declares, such as a collection's schema. Every page can
 * store that again, so it is not the network's first write. A registered symbol, as a page may have two copies of the library.
 */
export const DECLARES = Symbol.for('tabring/declares');

/** What the operation does with the network's data; null for one that only concerns peers, such as a message. */
export function accessOf(
  op: PeerOp & { readonly isDeclaration?: boolean | undefined },
): Access | null {
  switch (op.type) {
    case 'put':
      return 'write';
    case 'commit': {
      const writes = op.items.some(({ value, batch }) => value !== undefined || batch);
      return writes && !op.isDeclaration ? 'write' : 'read';
    }
    case 'get':
    case 'getSet':
    case 'getRange':
    case 'observe':
    case 'observeRange':
    case 'observeRead':
      return 'read';
    default:
      return null;
  }
}
