import type { Tabring } from '../../index.ts';
import { Listeners } from '../../kit/listeners.ts';
import { Deferred, onAbort } from '../../kit/waiting.ts';
import { holdEdits, writesOf, type Unsent } from '../../kit/writes.ts';
import type { UnsentState } from './keeping/port.ts';

/** Tells `close`, `forget`, the hooks and the outbox which files have not left this browser. */
export class UnsentFiles implements Unsent {
  readonly sharedName = null;
  count = 0;
  readonly #ring: Tabring;
  readonly #signal: AbortSignal;
  readonly #listeners: Listeners;
  #isSending = false;
  #endHold: (() => void) | undefined;

  /** The signal fires when the files are closed. */
  constructor(ring: Tabring, signal: AbortSignal) {
    this.#ring = ring;
    this.#signal = signal;
    this.#listeners = new Listeners(ring.environment);
    const writes = writesOf(ring);
    if (writes) writes.files = this;
    const stop = ring.on('ringchange', () => this.#listeners.emit());
    onAbort(signal, () => {
      stop();
      this.set({ count: 0, isSending: false, hasSoleCopy: false });
    });
  }

  /** Whether the page has an outbox, which shows `count`. */
  isShown(): boolean {
    return writesOf(this.#ring)?.unsent !== undefined;
  }

  set({ count, isSending, hasSoleCopy }: UnsentState): void {
    const isOpen = !this.#signal.aborted;
    this.#hold(isOpen && hasSoleCopy && isSending && !!this.#ring.vaultFiles);
    this.count = isOpen ? count : 0;
    this.#isSending = isOpen && isSending;
    this.#listeners.emit();
    writesOf(this.#ring)?.onFiles?.();
  }

  has(whileOnline: boolean): boolean {
    if (!this.#isSending || !whileOnline) return this.#isSending;
    const { status, missing, vaultFiles } = this.#ring;
    return (status === 'joined' || status === 'alone') && !missing && vaultFiles?.isOpen !== false;
  }

  async sent(whileOnline: boolean): Promise<void> {
    const sent = new Deferred<void>();
    const check = (): void => {
      if (!this.has(whileOnline)) sent.reach();
    };
    check();
    await sent.reached.finally(this.#listeners.add(check));
  }

  /** While it holds, `Tabring.forget` gives the upload some seconds, before it goes by the file's note. */
  #hold(isHeld: boolean): void {
    if (isHeld) this.#endHold ??= holdEdits(this.#ring);
    else {
      this.#endHold?.();
      this.#endHold = undefined;
    }
  }
}
