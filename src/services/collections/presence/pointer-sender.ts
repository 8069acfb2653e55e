import type { PeerId, SendOptions, Tabring, Value } from '../../../index.ts';
import { isMistake } from '../model/errors.ts';

/** Positions are told so often at most: eyes see no more. */
const INTERVAL_MS = 40;
/** A pointer that has not moved for so long rests: its place is told once more, and confirmed. */
const REST_MS = 250;
const CONFIRM_MS = 3_000;

/** A position on its way. Those that are overtaken by a later one, with a higher number, are of no use. */
export interface PointerMessage {
  readonly presence: string;
  readonly number: number;
  readonly pointer: Value;
}

/** Null when it is none. */
export function readPointer(payload: Value): PointerMessage | null {
  if (typeof payload !== 'object' || payload === null) return null;
  const { presence, number, pointer } = payload as Partial<Record<keyof PointerMessage, Value>>;
  if (typeof presence !== 'string' || typeof number !== 'number') return null;
  return { presence, number, pointer: pointer ?? null };
}

interface PointerPorts {
  /** The peers to tell now. */
  peers(): readonly PeerId[];
  onError(error: unknown): void;
}

/**
 * Tells others where this tab's pointer is: by the media channel, where each position may get lost and none waits.
 * Peers without a direct link get them as usual messages, one at a time, and so fewer of them.
 */
export class PointerSender {
  readonly #ring: Tabring;
  readonly #ports: PointerPorts;
  /** Peers that a message by the usual way is under way to. */
  readonly #slow = new Set<PeerId>();
  #message: PointerMessage;
  #cancelNext: (() => void) | undefined;
  #cancelRest: (() => void) | undefined;

  /** `presence`: the name that tells its messages from others. */
  constructor(ring: Tabring, presence: string, ports: PointerPorts) {
    this.#ring = ring;
    this.#ports = ports;
    this.#message = { presence, number: 0, pointer: null };
  }

  /** Null: it is nowhere. */
  point(pointer: Value): void {
    const { environment } = this.#ring;
    // Goes on from the clock, so that a tab that is loaded again is not behind what it said before.
    const number = Math.max(environment.wallMs(), this.#message.number + 1);
    this.#message = { ...this.#message, number, pointer };
    this.#cancelNext ??= environment.after(INTERVAL_MS, () => this.#send());
    this.#cancelRest?.();
    this.#cancelRest = environment.after(REST_MS, () => this.#confirm());
  }

  stop(): void {
    this.#cancelNext?.();
    this.#cancelRest?.();
    this.#cancelNext = undefined;
  }

  #send(): void {
    this.#cancelNext = undefined;
    for (const peer of this.#ports.peers()) void this.#sendTo(peer);
  }

  async #sendTo(peer: PeerId): Promise<void> {
    if (await this.#try(peer, { channel: 'media' })) return;
    if (this.#slow.has(peer)) return;
    this.#slow.add(peer);
    await this.#try(peer, { timeoutMs: CONFIRM_MS });
    this.#slow.delete(peer);
  }

  #confirm(): void {
    for (const peer of this.#ports.peers()) void this.#try(peer, { timeoutMs: CONFIRM_MS });
  }

  /** False when it could not be sent: a later position makes up for it, or the peer is gone. */
  async #try(peer: PeerId, options: SendOptions): Promise<boolean> {
    try {
      await this.#ring.send(peer, { ...this.#message }, { ...options, outside: true });
      return true;
    } catch (error) {
      if (isMistake(error)) this.#ports.onError(error);
      return false;
    }
  }
}
