import type { LitElement } from 'lit';
import type { CallOptions } from '../../api/options.ts';
import type { Tabring } from '../../api/tabring.ts';
import type { TabringError } from '../../core/kernel/errors.ts';
import type { Value } from '../../core/kernel/value.ts';
import { toTabringError } from '../shared/error-text.ts';
import { formatValue } from '../shared/format-value.ts';
import { PollController } from '../shared/poll-controller.ts';

/** `isLastKnown`: the key waits for its replicas, so this is the nearest copy or an earlier reading. */
type Found = { readonly value: Value | undefined; readonly isLastKnown: boolean };

type Result =
  | ({ readonly type: 'found' } & Found)
  | { readonly type: 'failed'; readonly error: TabringError };

/** The result of the last read of a key. `changes` counts how often the result has changed. */
export type Reading = Result & { readonly changes: number };

/** Interval of reads: changes by other tabs should be seen soon, and a read costs a few messages. */
const PERIOD_MS = 2_000;
/** Timeout of a read: a key that cannot be read must not delay the others. */
const READ_TIMEOUT_MS = 4_000;
/** While some keys wait, a read that takes longer is most likely one of them. */
const WAITING_TIMEOUT_MS = 1_000;

/** Reads a list of keys repeatedly, one key after the other. */
export class ReadingsController {
  readonly #host: LitElement;
  readonly #poll: PollController;
  readonly #readings = new Map<string, Reading>();
  #ring: Tabring | undefined;
  #keys: readonly string[] = [];

  constructor(host: LitElement) {
    this.#host = host;
    this.#poll = new PollController(host, {
      work: signal => this.#readAll(signal),
      delayMs: () => PERIOD_MS,
    });
  }

  of(key: string): Reading | undefined {
    return this.#readings.get(key);
  }

  get hasLastKnown(): boolean {
    return [...this.#readings.values()].some(one => one.type === 'found' && one.isLastKnown);
  }

  /** Sets the ring and the keys to read. Results of another ring are forgotten. */
  watch(ring: Tabring | undefined, keys: readonly string[]): void {
    if (ring === this.#ring && keys === this.#keys) return;
    if (ring !== this.#ring) this.#readings.clear();
    for (const key of this.#readings.keys()) if (!keys.includes(key)) this.#readings.delete(key);
    this.#ring = ring;
    this.#keys = keys;
    this.#poll.restart();
  }

  /** Reads all keys again at once, because this element has changed one. */
  poke(): void {
    this.#poll.restart();
  }

  async #readAll(signal: AbortSignal): Promise<void> {
    const ring = this.#ring;
    if (ring === undefined || ring.status === 'left') return;
    for (const key of this.#keys) {
      const reading = await read(ring, key, signal);
      if (signal.aborted) return; // The result is no longer needed.
      this.#note(key, reading);
    }
  }

  #note(key: string, result: Result): void {
    const before = this.#readings.get(key);
    // A closed tab's replicas return when another tab has adopted them. On a busy machine that outlasts a read.
    const isKept = before?.type === 'found' && result.type === 'failed' && isWait(result.error);
    const reading = isKept ? { ...before, isLastKnown: true } : result;
    if (before !== undefined && textOf(before) === textOf(reading)) {
      // It looks the same in the list, where long values are truncated; the form shows the whole value.
      this.#readings.set(key, { ...reading, changes: before.changes });
      return;
    }
    this.#readings.set(key, { ...reading, changes: (before?.changes ?? -1) + 1 });
    this.#host.requestUpdate();
  }
}

/** Reads the current value, or else the last known one if the key waits for missing browsers. */
export async function readKey(ring: Tabring, key: string, options: CallOptions): Promise<Found> {
  try {
    const brief = ring.missing && { timeoutMs: WAITING_TIMEOUT_MS };
    return { value: await ring.get(key, { ...options, ...brief }), isLastKnown: false };
  } catch (thrown) {
    if (!ring.missing || !isWait(toTabringError(thrown))) throw thrown;
    return { value: await ring.get(key, { ...options, consistency: 'local' }), isLastKnown: true };
  }
}

function isWait({ code }: TabringError): boolean {
  return code === 'no-majority' || code === 'timeout';
}

async function read(ring: Tabring, key: string, signal: AbortSignal): Promise<Result> {
  try {
    return { type: 'found', ...(await readKey(ring, key, { signal, timeoutMs: READ_TIMEOUT_MS })) };
  } catch (thrown) {
    return { type: 'failed', error: toTabringError(thrown) };
  }
}

function textOf(reading: Result): string {
  if (reading.type === 'failed') return `failed ${reading.error.code}`;
  const { value, isLastKnown } = reading;
  return `${isLastKnown} ${value === undefined ? 'none' : `value ${formatValue(value)}`}`;
}
