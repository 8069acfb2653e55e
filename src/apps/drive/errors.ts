import { Checks } from '../../kit/checks.ts';
import { CodedError } from '../../kit/errors.ts';

/**
 * The code of a `DriveError`. Calls of a drive can also reject with a `FilesError` or a `TabringError`.
 * - `invalid-argument`: an argument or an option is not valid.
 * - `invalid-name`: a path has a name that is not allowed, or too many names.
 * - `not-found`: the entry or the version does not exist.
 * - `exists`: the target path is taken.
 * - `not-a-folder`: the call needs a folder where there is a file.
 * - `not-a-file`: the call needs a file where there is a folder.
 * - `cycle`: a folder would be moved into itself.
 * - `changed`: the file does not have the version of `ifVersion`.
 * - `busy`: other tabs changed the path during every attempt.
 * - `timeout`: the `timeoutMs` of `writeAll` passed.
 */
export type DriveErrorCode =
  | 'invalid-argument'
  | 'invalid-name'
  | 'not-found'
  | 'exists'
  | 'not-a-folder'
  | 'not-a-file'
  | 'cycle'
  | 'changed'
  | 'busy'
  | 'timeout';

/** The error class of drives. Branch on `code`; `message` is for people and may change. */
export class DriveError extends CodedError<DriveErrorCode> {
  override name = 'DriveError';
}

export const checks = new Checks(DriveError);

const PROBLEMS = {
  'not-found': 'does not exist',
  exists: 'already exists',
  'not-a-folder': 'is a file, not a folder',
  'not-a-file': 'is a folder, not a file',
  cycle: 'cannot be moved into itself',
  changed: 'does not have the expected version',
} as const;

export function pathError(code: keyof typeof PROBLEMS, names: readonly string[]): DriveError {
  return new DriveError(code, `"${names.join('/')}" ${PROBLEMS[code]}`);
}
