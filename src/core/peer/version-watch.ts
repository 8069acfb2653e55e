import type { Outbox } from '../kernel/machine.ts';
import { compareVersions } from '../kernel/version-order.ts';

export type VersionEvent = { readonly type: 'version.outdated'; readonly version: string };

type Out = Pick<Outbox<never, VersionEvent>, 'setTimer' | 'emit'>;

/** Delay before versions are compared: links are made one after the other, and the first ones are no fair sample. */
const LOOK_MS = 5_000;

/**
 * Reports when more than half of the linked peers, including this one, run a later version of the page: in a
 * large ring that is a sample. Peers without a version name count as not later.
 */
export class VersionWatch {
  /** The page's name for its own version; null if it has none. */
  readonly #own: string | null;
  /** The last version that was reported. */
  #told = '';
  #isLookDue = false;

  constructor(own: string | null) {
    this.#own = own;
  }

  onLinksChanged(out: Out): void {
    if (this.#own === null || this.#isLookDue) return;
    this.#isLookDue = true;
    out.setTimer('version.look', LOOK_MS);
  }

  look(linked: Iterable<{ readonly version?: string }>, out: Out): void {
    this.#isLookDue = false;
    if (this.#own === null) return;
    const versions = [this.#own, ...[...linked].map(({ version = '' }) => version)]
      .sort(compareVersions)
      .reverse();
    // More than half of the peers run this version, or a later one.
    const common = versions[Math.floor(versions.length / 2)] ?? '';
    if (compareVersions(common, this.#told || this.#own) <= 0) return;
    this.#told = common;
    out.emit({ type: 'version.outdated', version: common });
  }
}
