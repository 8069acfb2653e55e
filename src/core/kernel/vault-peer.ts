/** The id of a vault's peer begins with this, so a tab recognises it in views and on links. */
export const VAULT_PREFIX = 'vault-';

export function isVaultPeer(peer: string): boolean {
  return peer.startsWith(VAULT_PREFIX);
}
