import type { Metrics, Tabring } from '../../../index.ts';
import type { Reporter } from '../../../kit/listeners.ts';
import { checks } from '../errors.ts';
import { sumOf } from '../numbers.ts';
import type { Row } from './query-plan.ts';
import type { Attribute, Attributes } from './query-result.ts';

export const TEXT_LENGTH_MAX = 256;
const METRICS_AGE_MS_MAX = 100;

/** This tab's row of the table `tabs`. */
export class TabRow {
  readonly #ring: Tabring;
  readonly #sources: (() => Attributes)[] = [];
  readonly #startMs: number;
  readonly #given: Attributes;
  readonly #reporter: Reporter;
  #metrics: Metrics | undefined;

  constructor(ring: Tabring, given: Attributes, reporter: Reporter) {
    this.#reporter = reporter;
    this.#ring = ring;
    this.#given = given;
    this.#startMs = ring.environment.now();
  }

  add(source: () => Attributes): void {
    this.#sources.push(source);
  }

  metrics(): Metrics {
    const oldestMs = this.#ring.environment.now() - METRICS_AGE_MS_MAX;
    if (this.#metrics && this.#metrics.atMs >= oldestMs) return this.#metrics;
    const ring = this.#ring;
    let slots: Metrics['slots'] | undefined;
    this.#metrics = {
      ...ring.metrics({ slots: false }),
      // The slots take time for each stored item, and few readers need them.
      get slots() {
        return (slots ??= ring.metrics().slots);
      },
    };
    return this.#metrics;
  }

  /** The standard columns come last, so that no attribute replaces one. */
  read(): Row {
    const row = new Map<string, Attribute>();
    for (const source of [...this.#sources, () => this.#standard()]) {
      try {
        for (const [name, value] of Object.entries(source())) {
          row.set(name.toLowerCase(), checked(name, value));
        }
      } catch (error) {
        // The tab still answers with its other columns.
        this.#reporter.reportError(error);
      }
    }
    return row;
  }

  #standard(): Attributes {
    const { atMs, browser, lagMs, calls, traffic, links, slots } = this.metrics();
    const queues = Object.values(calls).flatMap(({ reads, writes }) => [reads, writes]);
    return {
      ...this.#given,
      ...traffic,
      id: this.#ring.id,
      browser,
      role: this.#ring.snapshot().role,
      status: this.#ring.status,
      ageMs: atMs - this.#startMs,
      isHidden: typeof document !== 'undefined' && document.hidden,
      lagMs,
      waiting: sumOf(queues, ({ waiting }) => waiting),
      links: links.length,
      items: sumOf(slots, ({ items }) => items),
      bytes: sumOf(slots, ({ bytes }) => bytes),
      requests: sumOf(slots, ({ requests }) => requests),
    };
  }
}

function checked(name: string, value: unknown): Attribute {
  if (value === undefined || value === null) return null;
  if (typeof value === 'boolean') return value;
  if (typeof value === 'number') return Number.isFinite(value) ? value : null;
  if (typeof value === 'string' && value.length <= TEXT_LENGTH_MAX) return value;
  const expected = `null, a boolean, a number or a string of at most ${TEXT_LENGTH_MAX} characters`;
  throw checks.refusal(`the attribute ${name}`, expected, value);
}
