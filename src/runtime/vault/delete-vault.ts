import { TabringError } from '../../core/kernel/errors.ts';
import { asVisitor, isRefusal } from './own-connection.ts';
import type { VaultSite } from './vault-contract.ts';
import { failureOf } from './vault-errors.ts';

/** Has the server delete the vault, and then ends the ring. It needs no runner, so an unusable vault can be deleted too. */
export async function deleteVault(site: VaultSite, givenUp: Promise<never>): Promise<void> {
  try {
    await asVisitor(site, givenUp, ask => ask({ type: 'deleteVault' }));
  } catch (error) {
    if (isRefusal(error, 'malformed')) {
      throw new TabringError(
        'vault-refused',
        'the signaling server needs an upgrade to delete a vault',
      );
    }
    // Another tab has been faster, or the answer to an earlier call was lost.
    if (!isRefusal(error, 'vault-deleted')) throw failureOf(error);
  }
  site.onFatal(new TabringError('vault-deleted', 'the vault has been deleted'));
}
