import { Checks } from '../../kit/checks.ts';
import { CodedError } from '../../kit/errors.ts';

/**
 * The code of a `BackupError`. Calls of a backup can also reject with a `FilesError` or a `TabringError`.
 * - `invalid-argument`: an account name, a label, a path or an item is not valid.
 * - `exists`: the account already has a backup.
 * - `not-found`: the account or the snapshot does not exist.
 * - `wrong-passphrase`: the passphrase does not open the account.
 * - `over-quota`: the backup would need more space than this browser offers to others.
 * - `damaged`: stored data cannot be decrypted, or fails its hash.
 * - `timeout`: the `timeoutMs` of `save` passed.
 */
export type BackupErrorCode =
  | 'invalid-argument'
  | 'exists'
  | 'not-found'
  | 'wrong-passphrase'
  | 'over-quota'
  | 'damaged'
  | 'timeout';

/** The error class of backups. Branch on `code`; `message` is for people and may change. */
export class BackupError extends CodedError<BackupErrorCode> {
  override name = 'BackupError';
}

export const checks = new Checks(BackupError);
