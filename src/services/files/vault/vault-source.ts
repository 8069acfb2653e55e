import { concatBytes } from '@noble/hashes/utils.js';
import { TabringError, type Environment, type VaultFiles } from '../../../index.ts';
import { backoffMs, sleep } from '../../../kit/waiting.ts';
import { tolerate } from '../keeping/routine.ts';
import type { Bytes } from '../manifest.ts';
import type { LocalCopy } from '../swarm/local-copy.ts';
import type { Fallback } from '../swarm/search.ts';
import type { SealedFile } from './sealed-file.ts';

/** The pieces of one file that are requested, or wait for the disk. */
const AHEAD_COUNT = 8;

/** With their pauses, so many attempts outlast a restart of the server. */
const ATTEMPT_COUNT = 8;

/** Stands for the manifest among the numbers of pieces. */
const MANIFEST = -1;

/** What is being fetched for each open file. Its readers share that. */
const requests = new WeakMap<LocalCopy, Set<number>>();

interface Ports {
  readonly environment: Environment;
  space(): VaultFiles;
  onFailure(): void;
}

/** Fetches the pieces of one call from the vault. `LocalCopy` checks them as it checks those of a peer. */
export class VaultSource implements Fallback {
  readonly #file: SealedFile;
  readonly #copy: LocalCopy;
  readonly #ports: Ports;
  readonly #requested: Set<number>;
  readonly #failed = new Set<number>();

  constructor(file: SealedFile, copy: LocalCopy, ports: Ports) {
    this.#file = file;
    this.#copy = copy;
    this.#ports = ports;
    this.#requested = requests.get(copy) ?? new Set();
    requests.set(copy, this.#requested);
  }

  supply(piece: number | null, to: number): boolean {
    const copy = this.#copy;
    const first = piece ?? MANIFEST;
    if (this.#failed.has(first)) return false;
    const end = piece === null ? 0 : Math.min(to, piece + 2 * AHEAD_COUNT);
    for (let index = first; index < end; index++) {
      if (this.#requested.size + copy.unwrittenCount >= AHEAD_COUNT) break;
      const isKnown = this.#requested.has(index) || this.#failed.has(index);
      if (!isKnown && (index === MANIFEST || !copy.pieces.has(index))) void this.#fetch(index);
    }
    return true;
  }

  async #fetch(index: number): Promise<void> {
    this.#requested.add(index);
    const isTaken = await this.#take(index).catch(tolerate(this.#ports.environment));
    this.#requested.delete(index);
    if (isTaken) return;
    this.#failed.add(index);
    this.#ports.onFailure();
  }

  async #take(index: number): Promise<boolean> {
    if (index !== MANIFEST) {
      const piece = await this.#get(index);
      return piece !== null && this.#copy.accept(index, piece);
    }
    const parts: Bytes[] = [];
    for (let at = this.#file.pieceCount; at < this.#file.blobCount; at++) {
      const part = await this.#get(at);
      if (!part) return false;
      parts.push(part);
    }
    return this.#copy.adopt(concatBytes(...parts));
  }

  /** Null also if the server stays away. The call then fails as it does without a vault. */
  async #get(index: number): Promise<Bytes | null> {
    const { environment } = this.#ports;
    for (let count = 0; count < ATTEMPT_COUNT; count++) {
      try {
        return await this.#file.get(this.#ports.space(), index);
      } catch (error) {
        if (!(error instanceof TabringError)) throw error;
      }
      await sleep(environment, backoffMs(environment, count));
    }
    return null;
  }
}
