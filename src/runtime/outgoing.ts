import { bundle, sizeInBundle } from '../core/kernel/bundle.ts';
import type { PeerId } from '../core/kernel/machine.ts';
import { inNextTask } from './next-task.ts';

/** Maximum size of a bundle, so that it fits into one frame; a larger message is sent alone. */
const BUNDLE_BYTES_MAX = 12 * 1024;

/** Maximum time that messages wait: a busy page must not be silent until all its work is done. */
const WAIT_MS_MAX = 30;

type Waiting = { readonly parts: Uint8Array[]; size: number; readonly sinceMs: number };

/**
 * Bundles outgoing messages. Messages to one peer that are due in the same task are sent as one, because a frame
 * costs a page ten times as much as a message in it. They are sent after the tasks that wait already, so the busier a
 * page is, the larger its bundles. Replies alone leave at the end of the task: a peer waits for them, and has bundled
 * its questions already.
 */
export class Outgoing {
  readonly #waiting = new Map<PeerId, Waiting>();
  readonly #send: (to: PeerId, bytes: Uint8Array, messageCount: number) => void;
  #isDue = false;
  #areRepliesDue = false;

  constructor(send: (to: PeerId, bytes: Uint8Array, messageCount: number) => void) {
    this.#send = send;
  }

  add(to: PeerId, message: Uint8Array, isReply: boolean): void {
    const size = sizeInBundle(message);
    const known = this.#waiting.get(to);
    if (known && known.size + size > BUNDLE_BYTES_MAX) this.flush(to);
    const nowMs = performance.now();
    const waiting = this.#waiting.get(to) ?? { parts: [], size: 0, sinceMs: nowMs };
    this.#waiting.set(to, waiting);
    waiting.parts.push(message);
    waiting.size += size;
    if (nowMs - waiting.sinceMs > WAIT_MS_MAX) this.flush(to);
    if (this.#isDue) return;
    if (isReply) this.#flushAfterThisTask();
    else this.#flushInNextTask();
  }

  #flushAfterThisTask(): void {
    if (this.#areRepliesDue) return;
    this.#areRepliesDue = true;
    queueMicrotask(() => {
      this.#areRepliesDue = false;
      if (!this.#isDue) this.flushAll();
    });
  }

  #flushInNextTask(): void {
    this.#isDue = true;
    inNextTask(() => {
      this.#isDue = false;
      this.flushAll();
    }, true);
  }

  /** Sends the waiting messages to this peer now. */
  flush(to: PeerId): void {
    const waiting = this.#waiting.get(to);
    if (!waiting) return;
    this.#waiting.delete(to);
    this.#send(to, bundle(waiting.parts), waiting.parts.length);
  }

  flushAll(): void {
    for (const to of [...this.#waiting.keys()]) this.flush(to);
  }
}
