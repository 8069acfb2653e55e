import type { FileId } from '../types.ts';
import type { Context } from './port.ts';
import { Routine } from './routine.ts';
import { lacksLastingPin } from './rows.ts';
import { MINUTE_MS } from './timing.ts';

/**
 * An application may store the id of an added file, and forget to pin it. All works for two days, and then the file is
 * deleted. So the developer gets one warning, while still at work on the page.
 */
export class PinReminder {
  readonly #port: Context['port'];
  readonly #checks: Routine;
  /** When each file is to be checked, the earliest first. */
  readonly #dueMs = new Map<FileId, number>();
  #hasWarned = false;

  constructor({ port, signal }: Pick<Context, 'port' | 'signal'>) {
    this.#port = port;
    this.#checks = new Routine(port.environment, signal, () => this.#check());
  }

  onAdded(id: FileId): void {
    if (this.#hasWarned || this.#dueMs.has(id)) return;
    this.#dueMs.set(id, this.#port.environment.now() + MINUTE_MS);
    this.#checks.runWithin(MINUTE_MS);
  }

  async #check(): Promise<number> {
    for (const [id, dueMs] of this.#dueMs) {
      const leftMs = dueMs - this.#port.environment.now();
      if (leftMs > 0) return leftMs;
      if (await lacksLastingPin(this.#port, id)) this.#warn(id);
      this.#dueMs.delete(id);
    }
    return Infinity;
  }

  #warn(id: FileId): void {
    this.#hasWarned = true;
    this.#dueMs.clear();
    // oxlint-disable-next-line no-console -- The call has ended long ago.
    console.warn(
      `tabring: file ${id} has no pin a minute after files.add, so it will be deleted in about two days. Call files.pin, or list the field that holds it in the collection's option "files".`,
    );
  }
}
