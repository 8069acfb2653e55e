import { Decrypter, Encrypter, generateX25519Identity, identityToRecipient } from 'age-encryption';
import { base64url, compactDecrypt, CompactEncrypt } from 'jose';
import * as v from 'valibot';
import type { Environment } from '../../index.ts';
import { BackupError } from './errors.ts';

/** 16 MiB and some 50 ms. The default of 18 is for chosen passphrases, and would block the page for seconds. */
const SCRYPT_LOG_N = 14;

const Secrets = v.object({ identity: v.string(), recordKey: v.string() });
type Secrets = v.InferOutput<typeof Secrets>;

/**
 * The keys of an account. Packs and indexes are `age` files for its X25519 identity. Records of snapshots are compact
 * JWE (RFC 7516) under a symmetric key, which both hides and authenticates them. A record names its files by hash.
 */
export class Keys {
  readonly #environment: Environment;
  readonly #secrets: Secrets;

  private constructor(environment: Environment, secrets: Secrets) {
    this.#environment = environment;
    this.#secrets = secrets;
  }

  static async generate(environment: Environment): Promise<Keys> {
    const identity = await environment.external(generateX25519Identity());
    const recordKey = base64url.encode(environment.randomBytes(new Uint8Array(32)));
    return new Keys(environment, { identity, recordKey });
  }

  /** Returns null if the passphrase does not open `sealed`. */
  static async unseal(
    environment: Environment,
    sealed: Uint8Array,
    passphrase: string,
  ): Promise<Keys | null> {
    const decrypter = new Decrypter();
    decrypter.addPassphrase(passphrase);
    // The library throws the same plain `Error` for a wrong passphrase and for foreign data.
    const text = await environment.external(decrypter.decrypt(sealed, 'text').catch(() => null));
    return text === null
      ? null
      : new Keys(environment, v.parse(Secrets, JSON.parse(text), { abortEarly: true }));
  }

  /** The keys as an `age` file for this passphrase. */
  seal(passphrase: string): Promise<Uint8Array> {
    const encrypter = new Encrypter();
    encrypter.setPassphrase(passphrase);
    encrypter.setScryptWorkFactor(SCRYPT_LOG_N);
    return this.#environment.external(encrypter.encrypt(JSON.stringify(this.#secrets)));
  }

  async encrypt(bytes: Uint8Array): Promise<Uint8Array> {
    const encrypter = new Encrypter();
    const recipient = identityToRecipient(this.#secrets.identity);
    encrypter.addRecipient(await this.#environment.external(recipient));
    return this.#environment.external(encrypter.encrypt(bytes));
  }

  async decrypt(bytes: Uint8Array): Promise<Uint8Array> {
    const decrypter = new Decrypter();
    decrypter.addIdentity(this.#secrets.identity);
    try {
      return await this.#environment.external(decrypter.decrypt(bytes));
    } catch (cause) {
      throw new BackupError('damaged', 'a file of the backup cannot be decrypted', { cause });
    }
  }

  sealRecord(record: object): Promise<string> {
    const sealing = new CompactEncrypt(new TextEncoder().encode(JSON.stringify(record)))
      .setProtectedHeader({ alg: 'dir', enc: 'A256GCM' })
      .encrypt(base64url.decode(this.#secrets.recordKey));
    return this.#environment.external(sealing);
  }

  /** Returns null for a value that these keys did not seal. Any member can store one. */
  async openRecord(sealed: unknown): Promise<unknown> {
    if (typeof sealed !== 'string') return null;
    const opening = compactDecrypt(sealed, base64url.decode(this.#secrets.recordKey), {
      keyManagementAlgorithms: ['dir'],
      contentEncryptionAlgorithms: ['A256GCM'],
    });
    const opened = await this.#environment.external(opening.catch(() => null));
    return opened && JSON.parse(new TextDecoder().decode(opened.plaintext));
  }
}
