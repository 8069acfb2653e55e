import { concatBytes } from '@noble/hashes/utils.js';
import { TabringError } from '../../core/kernel/errors.ts';
import { isVaultPeer } from '../../core/kernel/vault-peer.ts';
import { Deferred } from '../wait.ts';
import { BLOB_NAME_COUNT_MAX, FILE_PIECE_BYTES_MAX, VaultRefusal, type Done } from './frames.ts';
import { Pace } from './log/pace.ts';
import { PIECE_BYTES } from './log/record-cipher.ts';
import type { Ask } from './vault-connection.ts';
import type { VaultFiles, VaultSite } from './vault-contract.ts';
import { failureOf } from './vault-errors.ts';

/** The server closes a socket that has too much unread. */
const UNDER_WAY_COUNT_MAX = 8;

/** Half a second at 64 kbit/s. A commit may wait behind a part in each of several round trips. */
const PUT_BYTES_MIN = 4_096;

interface Ports {
  /** Null while there is no connection. */
  ask(): Ask | null;
  /** The vault's peer, while it runs. */
  peer(): string | null;
}

/** One session's access to the pieces of files at the vault's server. */
export class FileSpace implements VaultFiles {
  beforeRemoval: VaultFiles['beforeRemoval'] = null;
  readonly #site: VaultSite;
  readonly #ports: Ports;
  readonly #pace: Pace;
  #count = 0;
  #lastPut = Promise.resolve();
  #ended = new Deferred<void>();

  constructor(site: VaultSite, ports: Ports) {
    this.#site = site;
    this.#ports = ports;
    this.#pace = new Pace(site.environment, 0);
  }

  get isOpen(): boolean {
    return this.#ports.ask() !== null && this.#ports.peer() !== null;
  }

  async put(name: string, bytes: Uint8Array): Promise<void> {
    const answers: Promise<Done>[] = [];
    const begin = async (): Promise<void> => {
      for (let at = 0; at < bytes.length;) {
        const some = bytes.subarray(at, at + this.#partBytes(PUT_BYTES_MIN));
        const part = { at, total: bytes.length };
        const request = { name, bytes: some, ...(some.length < bytes.length && { part }) };
        answers.push((await this.#begin(some.length, { type: 'putPiece', ...request })).answer);
        at += some.length;
      }
    };
    // The server joins one piece at a time.
    this.#lastPut = this.#lastPut.then(begin);
    await this.#lastPut;
    await Promise.all(answers);
  }

  async get(name: string): Promise<Uint8Array | null> {
    const parts: Uint8Array[] = [];
    for (let at = 0; ;) {
      const bytesMax = Math.min(this.#partBytes(PIECE_BYTES), FILE_PIECE_BYTES_MAX + 1);
      const { answer } = await this.#begin(bytesMax, { type: 'getPiece', name, at, bytesMax });
      const { piece } = await answer;
      if (piece) parts.push(piece);
      if (!piece || piece.length < bytesMax) return parts[0] ? concatBytes(...parts) : null;
      at += piece.length;
    }
  }

  async list(prefix: string): ReturnType<VaultFiles['list']> {
    const all: string[] = [];
    for (;;) {
      const page = await this.#ask({ type: 'listPieces', prefix, after: all.at(-1) ?? '' });
      const { names = [], freeBytes = 0, wallMs = 0 } = page;
      all.push(...names);
      if (names.length < BLOB_NAME_COUNT_MAX) return { names: all, freeBytes, wallMs };
    }
  }

  async delete(names: readonly string[]): Promise<void> {
    // A ring that a restore has ended knows another peer than the server does, and must delete nothing.
    const links = [...(this.#site.own()?.peer.links.openLinks.keys() ?? [])];
    const peer = links.find(id => isVaultPeer(id) && id === this.#ports.peer());
    if (!peer) throw new TabringError('unreachable', 'this tab has no link to the vault');
    for (let at = 0; at < names.length; at += BLOB_NAME_COUNT_MAX) {
      const some = names.slice(at, at + BLOB_NAME_COUNT_MAX);
      await this.#ask({ type: 'deletePieces', names: some, peer });
    }
  }

  /** Rejects unless the server has no files, or members have them too. */
  async handOver(givenUp: Promise<never>): Promise<void> {
    if ((await Promise.race([this.list(''), givenUp])).names.length === 0) return;
    const text = 'the vault stays, because it has files: call openFiles in this tab first';
    if (!this.beforeRemoval) throw new TabringError('unreachable', text);
    const ending = new AbortController();
    await Promise.race([this.beforeRemoval(ending.signal), givenUp]).finally(() => ending.abort());
  }

  /** A whole piece would hold up renewals and writes for seconds on a slow line. */
  #partBytes(bytesMin: number): number {
    return Math.max(bytesMin, Math.floor(this.#pace.windowBytes / 2));
  }

  /** Resolves when the request has had its turn. Never rejects. */
  #begin(bytes: number, request: Parameters<Ask>[0]): Promise<{ answer: Promise<Done> }> {
    return new Promise(resolve => {
      void this.#pace.begin(bytes, () => {
        const answer = this.#ask(request);
        resolve({ answer });
        return answer.catch(() => {}); // The caller gets it. It must not end the transfers of other files.
      });
    });
  }

  async #ask(request: Parameters<Ask>[0]): Promise<Done> {
    while (this.#count >= UNDER_WAY_COUNT_MAX) await this.#ended.reached;
    const ask = this.#ports.ask();
    if (!ask) throw new TabringError('signaling-unreachable', "the vault's server is away");
    this.#count += 1;
    try {
      return await ask(request);
    } catch (error) {
      const isFull = error instanceof VaultRefusal && error.code === 'full';
      throw isFull ? new TabringError('store-full', error.message) : failureOf(error);
    } finally {
      this.#count -= 1;
      this.#ended.reach();
      this.#ended = new Deferred();
    }
  }
}
