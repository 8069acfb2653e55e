import { messageOf, TabringError } from '../../core/kernel/errors.ts';
import { VaultRefusal } from './frames.ts';

export function notCreated(cause: string): TabringError {
  return new TabringError('vault-refused', `no vault is created: ${cause}`);
}

/** The server's vault has gone on without this browser's key. That may be the honest group's doing, so it is left alone. */
export class RivalVault extends TabringError {
  constructor() {
    const cause = "somebody has changed or deleted it without this browser's secret";
    const advice = "Export this browser's copy, and go on under a new secret";
    super('vault-unusable', `the vault is unusable: ${cause}. ${advice}`);
  }
}

/** A store wraps the error of its request. */
export function causeOf(error: unknown): unknown {
  return error instanceof TabringError && error.code === 'store-failed' ? error.cause : error;
}

/** Why a connection or a run has ended, as the page is told. */
export function failureOf(error: unknown): TabringError {
  const cause = causeOf(error);
  if (cause instanceof TabringError) return cause;
  if (
    cause instanceof VaultRefusal &&
    (cause.code === 'secret-changed' || cause.code === 'vault-deleted')
  ) {
    return new TabringError(cause.code, cause.message);
  }
  return cause instanceof VaultRefusal
    ? new TabringError('vault-refused', `the vault's server has refused: ${cause.message}`)
    : new TabringError('store-failed', `the vault has stopped: ${messageOf(error)}`, { cause });
}
