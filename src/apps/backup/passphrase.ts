import { wordlist } from '@scure/bip39/wordlists/english.js';
import type { Environment } from '../../index.ts';
import { BackupError } from './errors.ts';

/** 8 of 2,048 words are 88 bits. Any member can guess offline, so users do not choose them. */
const WORD_COUNT = 8;

export function generatePassphrase(environment: Environment): string {
  const { buffer } = environment.randomBytes(new Uint8Array(2 * WORD_COUNT));
  // 2,048 divides 65,536, so all words are equally likely.
  return Array.from(new Uint16Array(buffer), n => wordlist[n % wordlist.length]).join(' ');
}

/** Ignores case and separators. A typing error is reported by its position, because messages end up in logs. */
export function readPassphrase(text: unknown): string {
  if (typeof text !== 'string') {
    throw new BackupError('invalid-argument', `passphrase must be a string, got ${typeof text}`);
  }
  const words = text.toLowerCase().match(/\p{L}+/gu) ?? [];
  if (words.length !== WORD_COUNT) {
    const problem = `the passphrase must have ${WORD_COUNT} words, got ${words.length}`;
    throw new BackupError('wrong-passphrase', problem);
  }
  const wrong = words.findIndex(word => !wordlist.includes(word));
  if (wrong < 0) return words.join(' ');
  throw new BackupError('wrong-passphrase', `word ${wrong + 1} of the passphrase is misspelled`);
}
