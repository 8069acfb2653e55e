import { TabringError } from '../../../core/kernel/errors.ts';
import { TAG_BYTES, VaultRefusal } from '../frames.ts';
import type { Ask } from '../vault-connection.ts';

/** The name of a blob that says that a runner has found another one damaged. The server cannot tell, without the key. */
export const DAMAGE_NOTICE = '0'.repeat(2 * TAG_BYTES);

/** Asks later runners to compare all blobs with their caches. */
export async function noteDamage(ask: Ask): Promise<void> {
  const put = ask({ type: 'putBlob', name: DAMAGE_NOTICE, bytes: new Uint8Array(1) });
  await put.catch(unlessOfServer);
}

export function isDamaged(error: unknown): error is VaultRefusal {
  return error instanceof VaultRefusal && error.code === 'damaged';
}

/** The client reports a server that is away or cannot write, and the next run tries again. */
export function unlessOfServer(error: unknown): void {
  if (!(error instanceof VaultRefusal || error instanceof TabringError)) throw error;
}
