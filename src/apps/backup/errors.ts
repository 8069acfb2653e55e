/**
 * The code of a `BackupError`. Calls of a backup can also reject with a `FilesError` or a `TabringError`.
 * - `invalid-argument`: an account name, a label, a path or an item is not valid.
 * - `exists`: the account already has a backup.
 * - `not-found`: the account or the snapshot does not exist.
 * - `wrong-passphrase`: the passphrase does not open the account.
 * - `over-quota`: the backup would need more space than this browser offers to others.
 * - `damaged`: stored data cannot be decrypted, or fails its hash.
 */
export type BackupErrorCode =
  | 'invalid-argument'
  | 'exists'
  | 'not-found'
  | 'wrong-passphrase'
  | 'over-quota'
  | 'damaged';

/** The error class of backups. Branch on `code`; `message` is for people and may change. */
export class BackupError extends Error {
  /** The kind of error. */
  readonly code: BackupErrorCode;

  constructor(code: BackupErrorCode, message: string, options?: ErrorOptions) {
    super(message, options);
    this.name = 'BackupError';
    this.code = code;
  }
}
