import { TabringError, type Environment, type Pipe } from '../../../index.ts';
import type { Message } from './messages.ts';
import type { Link, LinkListener } from './network.ts';
import { encodeMessage, MessageReader } from './wire.ts';

/** Called before each received message. The link reads on when the returned promise has resolved. */
export type Throttle = (bytes: number) => Promise<void> | undefined;

/** A link of the tree over a pipe of the ring. */
export class PipeLink implements Link {
  listener: LinkListener | null = null;
  readonly #pipe: Pipe;
  #isClosed = false;

  constructor(pipe: Pipe, environment: Environment, throttle: Throttle) {
    this.#pipe = pipe;
    this.#read(throttle).then(
      () => this.#onEnd(),
      (error: unknown) => {
        // A `TabringError` says that the pipe has broken, which the tree repairs.
        if (!(error instanceof TabringError)) environment.reportError(error);
        this.#onEnd();
      },
    );
  }

  get isLocal(): boolean {
    return this.#pipe.isLocal;
  }

  get queuedMs(): number {
    return this.#pipe.queuedMs;
  }

  send(message: Message): void {
    try {
      for (const part of encodeMessage(message)) this.#pipe.send(part);
    } catch (error) {
      if (!(error instanceof TabringError) || error.code !== 'busy') throw error;
      // The pipe is full, and a lost message would corrupt the stream. The child attaches again.
      this.#pipe.abort();
    }
  }

  close(): void {
    this.#isClosed = true;
    this.#pipe.close();
  }

  async #read(throttle: Throttle): Promise<void> {
    const reader = new MessageReader();
    for await (const bytes of this.#pipe) {
      const pause = throttle(bytes.length);
      if (pause) await pause;
      const message = reader.read(bytes);
      if (this.#isClosed || message === null) return;
      this.listener?.onMessage(message === 'partial' ? { type: 'beat' } : message);
    }
  }

  #onEnd(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    if (this.#pipe.isOpen) this.#pipe.abort();
    this.listener?.onClose();
  }
}
