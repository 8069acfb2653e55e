import { TabringError } from '../../core/kernel/errors.ts';
import { compareVersions } from '../../core/kernel/version-order.ts';
import { DECLARES } from '../calls/access.ts';
import type { Transaction, TransactionOptions } from '../data/transaction-types.ts';
import { OutdatedEvent } from '../events.ts';
import type { Environment } from '../platform/environment.ts';
import type { Tab } from '../platform/platform.ts';
import { BY_LIBRARY } from './open-writes.ts';

/** Its value is the latest `version` that has joined. The manual names this key, for the step that lowers it. */
const KEY = 'tabring/version';

/** A page adds its listeners after `join` has resolved, and a component only when it has been drawn. */
const LISTENING_MS = 1_000;

const RETRY_MS = 30_000;

/** Every page can store its version again, so that is not the network's first write. Nobody waits for it. */
const RECORDING = {
  [DECLARES]: true,
  [BY_LIBRARY]: true,
  outside: true,
  priority: 'background',
} as const;

interface Ring extends EventTarget {
  readonly status: string;
  readonly environment: Environment;
  observe(key: string, observer: (value: unknown) => void): unknown;
  transaction(work: (tx: Transaction) => Promise<void>, options: TransactionOptions): Promise<void>;
}

/**
 * Keeps the network's record of the latest version of the page, and fires `outdated`.
 *
 * 1. A page raises the record only when it arrives. So an open tab does not undo the step that lowers it.
 * 2. A tab hears of each later version once, also across reloads. So a reload that brings the same page, as after a
 *    rollback, causes no further one.
 */
export class LatestVersion {
  readonly #ring: Ring;
  readonly #own: string;
  readonly #tab: Pick<Tab, 'noteOutdated'>;
  /** The latest version that this page has heard of, or its own. */
  #known: string;

  constructor(ring: Ring, own: string, tab: Pick<Tab, 'noteOutdated'>) {
    this.#ring = ring;
    this.#own = own;
    this.#tab = tab;
    this.#known = own;
  }

  /** Called when `join` resolves. */
  follow(): void {
    this.#record();
    this.#ring.observe(KEY, recorded => {
      if (typeof recorded === 'string') this.onHeard(recorded);
    });
  }

  /** The record has this version, or most linked peers run it. */
  onHeard(version: string): void {
    if (compareVersions(version, this.#known) <= 0) return;
    this.#known = version;

    this.#ring.environment.after(LISTENING_MS, () => {
      if (this.#ring.status === 'left' || version !== this.#known) return;
      if (this.#tab.noteOutdated(JSON.stringify([this.#own, version]))) {
        this.#ring.dispatchEvent(new OutdatedEvent(version));
      }
    });
  }

  #record(): void {
    const { environment, status } = this.#ring;
    if (status === 'left') return;

    const raise = async (tx: Transaction): Promise<void> => {
      const recorded = await tx.get(KEY);
      const isLater = typeof recorded !== 'string' || compareVersions(this.#own, recorded) > 0;
      if (isLater) tx.put(KEY, this.#own);
    };
    this.#ring.transaction(raise, RECORDING).catch((error: unknown) => {
      // The network has no majority or no room. The page's own calls report that.
      if (error instanceof TabringError) environment.after(RETRY_MS, () => this.#record());
      else environment.reportError(error);
    });
  }
}
