import { fnv } from '../../core/kernel/bytes.ts';
import type { PeerInput } from '../../core/peer/contract.ts';

const PRIME = 0x01000193;
const BASIS = 0x811c9dc5;

/** A hash of all steps of a run with their peers and times. (FNV-1a, one word at a time.) */
export class TraceHash {
  readonly #texts = new Map<string, number>();
  #state = BASIS;

  get text(): string {
    return (this.#state >>> 0).toString(16).padStart(8, '0');
  }

  add(nowMs: number, peerNumber: number, input: PeerInput): void {
    const microseconds = Math.round(nowMs * 1_000);
    let hash = this.#state;
    hash = Math.imul(hash ^ (microseconds % 2 ** 32), PRIME);
    hash = Math.imul(hash ^ peerNumber, PRIME);
    hash = Math.imul(hash ^ this.#hashOf(input.type), PRIME);
    hash = Math.imul(hash ^ this.#detailOf(input), PRIME);
    this.#state = hash ^ (hash >>> 15);
  }

  #detailOf(input: PeerInput): number {
    switch (input.type) {
      case 'timer':
        return this.#hashOf(input.name);
      case 'plainMessage':
        return this.#hashOf(input.message.type);
      case 'plainMessages':
        return input.messages.reduce((hash, { type }) => hash ^ this.#hashOf(type), 0);
      case 'message':
        return input.bytes.length;
      default:
        return 0;
    }
  }

  #hashOf(text: string): number {
    const known = this.#texts.get(text);
    if (known !== undefined) return known;
    const hash = fnv(text);
    this.#texts.set(text, hash);
    return hash;
  }
}
