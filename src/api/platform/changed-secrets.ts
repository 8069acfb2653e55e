import { TabringError } from '../../core/kernel/errors.ts';
import type { ClosedNetwork } from '../../runtime/closed-network.ts';
import { browserKey } from '../../runtime/page-profile.ts';
import type { TabKeys } from '../../runtime/secrets/change-secret.ts';
import { pageKeyMemory, secretUnknown } from '../../runtime/secrets/key-memory.ts';
import { unlock } from '../../runtime/secrets/unlock.ts';
import { listStores } from '../../runtime/store/store-claims.ts';
import { connectorOf } from '../../runtime/vault/page-socket.ts';
import { aborted, untilAborted } from '../../runtime/wait.ts';
import { tryStorage } from '../../runtime/web-storage.ts';

export { asOnlyChange, changeSecret } from '../../runtime/secrets/change-secret.ts';

/** See `unlock`. `signal` is that of `join`, with its deadline. */
export function unlockInPage(
  keys: TabKeys,
  signaling: string | null,
  signal: AbortSignal,
): Promise<ClosedNetwork> {
  if (!crypto.subtle) {
    throw new TabringError('unsupported', 'a changed secret needs a page on https or localhost');
  }
  const givenUp = untilAborted(signal, reason =>
    (reason as Error | null)?.name === 'TimeoutError'
      ? new TabringError('timeout', 'the vault has not confirmed the changed secret in time')
      : aborted(reason),
  );
  const connect = signaling === null ? null : connectorOf(signaling, keys.closed.network);
  return unlock(keys.closed, { ...keys, connect }, givenUp);
}

/**
 * For a changed secret that is not confirmed: rejects if this browser has anything of the network. With `isCreating`, the
 * stores that are made next remember its key, so that a forged secret cannot plant one for the true secret.
 */
export async function checkUnused(closed: ClosedNetwork, isCreating: boolean): Promise<void> {
  const { network, keyId } = closed;
  const memory = pageKeyMemory(network);
  // Null if the browser keeps nothing for this page.
  const hasJoined = tryStorage(() => localStorage.getItem(browserKey(network)) !== null);
  const stores = hasJoined === false ? await listStores(network) : [];
  if (hasJoined || stores.length > 0 || memory.remembered) {
    throw secretUnknown('this browser has data of the network under another one. Join first');
  }
  if (isCreating) memory.remembered = { ids: [keyId], roots: null };
}
