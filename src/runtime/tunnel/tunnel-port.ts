import { BulkWindow } from '../link/bulk-window.ts';
import type { FramePort } from '../link/framed-link.ts';
import type { Frame } from '../link/framing.ts';
import type { LinkEnd } from '../link/link.ts';
import type { Cipher } from './cipher.ts';
import { FRAME_COST_BYTES } from './frames.ts';

/** The receiver sends a receipt, which is an empty frame, whenever this much has arrived since the last one. */
const RECEIPT_BYTES = 8 * 1024;

/** The credit stays below the amount that the server queues for a tunnel, with room for the frames of votes. */
const CREDIT_BYTES_MAX = 512 * 1024;

/** What a tunnel needs of its websocket. */
export interface TunnelWire {
  write(sealed: Uint8Array): void;
  /** Tells the server that this end has closed the tunnel. */
  end(): void;
}

/**
 * One end of a tunnel. Its credit is what the line delivers in a round trip and a tenth of a second, so bulk data fills
 * neither the websocket, which other tunnels share, nor the server.
 *
 * Invariants: 1. a frame that was changed, dropped, repeated or reordered ends the tunnel; 2. `bufferedAmount` is the
 * amount that was sent beyond the credit.
 */
export class TunnelPort implements FramePort {
  onFrame: ((data: unknown) => void) | null = null;
  onDrain: (() => void) | null = null;
  onClose: ((end: LinkEnd) => void) | null = null;
  readonly fingerprints: Cipher['fingerprints'];
  readonly #cipher: Cipher;
  readonly #wire: TunnelWire;
  readonly #credit = new BulkWindow(CREDIT_BYTES_MAX);
  /** What was sent, and received, since the last frame that causes a receipt. */
  #sentBytes = 0;
  #receivedBytes = 0;
  #isOpen = true;

  constructor(cipher: Cipher, wire: TunnelWire) {
    this.fingerprints = cipher.fingerprints;
    this.#cipher = cipher;
    this.#wire = wire;
  }

  get bufferedAmount(): number {
    return this.#credit.excessBytes;
  }

  get isCongested(): boolean {
    return !this.#credit.hasRoom;
  }

  /** Does nothing, because `onDrain` is called after every receipt. */
  drainAt(): void {}

  send(frame: Frame): boolean {
    if (!this.#isOpen) return false;
    this.#wire.write(this.#cipher.seal(frame));
    this.#sentBytes += frame.length + FRAME_COST_BYTES;
    if (this.#sentBytes >= RECEIPT_BYTES) {
      this.#credit.onSent(this.#sentBytes, performance.now());
      this.#sentBytes = 0;
    }
    return true;
  }

  /** Media do not use tunnels: the server would carry them for as long as they play. */
  sendLossy(): boolean {
    return false;
  }

  close(): void {
    if (this.#isOpen) this.#wire.end();
    this.#isOpen = false;
  }

  /** Takes the next sealed frame from the websocket. */
  receive(sealed: Uint8Array): void {
    if (!this.#isOpen) return;
    const frame = this.#cipher.open(sealed);
    if (frame === null) {
      this.#wire.end();
      return this.end('failed');
    }
    if (frame.length === 0) {
      this.#credit.onReceipt(performance.now());
      return this.onDrain?.();
    }
    this.#receivedBytes += frame.length + FRAME_COST_BYTES;
    if (this.#receivedBytes >= RECEIPT_BYTES) {
      this.#receivedBytes = 0;
      this.#wire.write(this.#cipher.seal(new Uint8Array(0)));
    }
    this.onFrame?.(frame.slice().buffer);
  }

  /** The other end has closed the tunnel, or it is broken. */
  end(end: LinkEnd): void {
    if (!this.#isOpen) return;
    this.#isOpen = false;
    this.onClose?.(end);
  }
}
