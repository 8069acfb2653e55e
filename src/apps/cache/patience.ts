import { withSignals } from '../../kit/waiting.ts';
import type { Files } from '../../services/files/index.ts';

/** Ends a wait for the ring or for peers when they deliver nothing. A tab whose other requests advance is only busy. */
export class Patience {
  readonly #files: Files;
  #answerCount = 0;

  constructor(files: Files) {
    this.#files = files;
  }

  /** Runs `work` with a signal that fires after a period without any answer or byte, and when `signal` fires. */
  async run<T>(
    periodMs: number,
    signal: AbortSignal,
    work: (signal: AbortSignal) => Promise<T>,
  ): Promise<T> {
    const silence = new AbortController();
    let progress = NaN;
    let cancel: (() => void) | undefined;
    const check = (): void => {
      const former = progress;
      progress = this.#answerCount + this.#files.metrics().bytesIn;
      if (progress === former) silence.abort();
      else cancel = this.#files.ring.environment.after(periodMs, check);
    };
    check();
    try {
      const result = await withSignals([signal, silence.signal], work);
      this.#answerCount++;
      return result;
    } finally {
      cancel?.();
    }
  }
}
