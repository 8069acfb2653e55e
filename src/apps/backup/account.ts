import { base64url } from 'jose';
import { asService, reportOutsideWrite } from '../../kit/transactions.ts';
import type { Files } from '../../services/files/index.ts';
import type { CallOptions } from '../../index.ts';
import { waitOf } from '../../kit/waiting.ts';
import { trackWrite } from '../../kit/writes.ts';
import { Backup } from './backup.ts';
import { BackupError, checks } from './errors.ts';
import { Keys } from './keys.ts';
import { generatePassphrase, readPassphrase } from './passphrase.ts';
import { partitionOf } from './records.ts';

const ACCOUNT_LENGTH_MAX = 100;

/**
 * The sealed keys of an account. There are several only if networks that each had the account have merged: every
 * passphrase then still opens its own snapshots.
 */
const SEALED_KEYS = { prefix: 'key/', limit: 8 };

/** Options of `createBackup`. */
export interface CreateBackupOptions extends CallOptions {
  /** A name of 1 to 100 characters, by which another browser finds the backup. All members can see it. */
  readonly account: string;
}

/** Options of `openBackup`. */
export interface OpenBackupOptions extends CreateBackupOptions {
  /** The 8 words of `createBackup`. */
  readonly passphrase: string;
}

/** Creates an account. Show the passphrase to the user: it is stored nowhere, and nothing can replace it. */
export async function createBackup(
  files: Files,
  options: CreateBackupOptions,
): Promise<{ readonly backup: Backup; readonly passphrase: string }> {
  reportOutsideWrite('createBackup');
  return trackWrite(files, async () => {
    const account = accountOf(files, options);
    const { environment } = files.ring;
    const passphrase = generatePassphrase(environment);
    const keys = await Keys.generate(environment);
    const sealed = await keys.seal(passphrase);
    const sortKey =
      SEALED_KEYS.prefix + base64url.encode(environment.randomBytes(new Uint8Array(9)));
    await asService(files.ring).transaction(async tx => {
      const partition = tx.partition(partitionOf(account));
      if ((await partition.range(SEALED_KEYS)).entries.length > 0) {
        throw new BackupError('exists', `the account "${account}" already exists`);
      }
      partition.put(sortKey, sealed);
    }, callOf(options));
    return { backup: new Backup(files, account, keys), passphrase };
  });
}

/** Opens an account, in any browser of the network. */
export async function openBackup(files: Files, options: OpenBackupOptions): Promise<Backup> {
  const account = accountOf(files, options);
  const passphrase = readPassphrase(options.passphrase);
  const partition = files.ring.partition(partitionOf(account));
  const { entries } = await partition.range({ ...SEALED_KEYS, ...callOf(options) });
  if (entries.length === 0) {
    throw new BackupError('not-found', `the account "${account}" does not exist in this network`);
  }
  for (const [, sealed] of entries) {
    if (!(sealed instanceof Uint8Array)) continue;
    const keys = await Keys.unseal(files.ring.environment, sealed, passphrase);
    if (keys) return new Backup(files, account, keys);
  }
  throw new BackupError(
    'wrong-passphrase',
    `the passphrase does not open the account "${account}"`,
  );
}

function accountOf(files: Files, options: CreateBackupOptions): string {
  checks.files(files);
  const account = options?.account;
  if (typeof account !== 'string' || account === '' || account.length > ACCOUNT_LENGTH_MAX) {
    throw checks.refusal('account', `a string of 1 to ${ACCOUNT_LENGTH_MAX} characters`, account);
  }
  return account.normalize('NFC');
}

function callOf(options: CallOptions): CallOptions {
  return { ...waitOf(options), priority: options.priority };
}
