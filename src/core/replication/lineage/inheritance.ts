import type { Version } from '../content/version.ts';
import { isSameLineage, type Lineage } from '../views/view.ts';
import type { SettleItem } from './lineage-message.ts';
import { isUnchanged, type Origin } from './origins.ts';

/**
 * What a network that has continued for good knows about an item that another network offers. That network merges as a
 * separately founded one does, with two exceptions: an item that it has not changed since the recovery is not put back,
 * so deleted keys stay deleted; and a continuation's own change replaces a value that has not changed here.
 */
export class Inheritance {
  readonly #item: SettleItem;
  /** The versions of the key that the recovery took over; at least one. */
  readonly #taken: readonly Origin[];
  /** The versions from which the item descends, each beside the version that was taken from the same network. */
  readonly #pairs: readonly { readonly source: Version; readonly taken: Version }[];

  constructor(of: Lineage, item: SettleItem, taken: readonly Origin[]) {
    this.#item = item;
    this.#taken = taken;
    this.#pairs = [{ of, version: item.version }, ...(item.origins ?? [])].flatMap(origin => {
      const own = taken.find(one => isSameLineage(one.of, origin.of))?.version;
      return origin.version && own ? [{ source: origin.version, taken: own }] : [];
    });
  }

  /** Whether the recovery took this version of the key, or a later one. */
  get isKnown(): boolean {
    const { version } = this.#item;
    const isOlder = this.#pairs.some(
      ({ source, taken }) =>
        source.counter < taken.counter && isUnchanged({ version, origin: source }),
    );
    return isOlder || this.#isTaken(version);
  }

  /** Whether the item may be written over this version of the key; null if the key is absent. */
  mayReplace(here: Version | null): boolean {
    const { version, origins } = this.#item;
    const isOwnChange = origins?.every(one => !isUnchanged({ version, origin: one.version }));
    // The recovery may have taken the key from several networks. The item has seen only the value of its own ancestor.
    const hasSeen = this.#pairs.some(
      ({ source, taken }) =>
        source.counter >= taken.counter && isUnchanged({ version: here, origin: taken }),
    );
    return isOwnChange === true && hasSeen;
  }

  #isTaken(version: Version | null): boolean {
    return this.#taken.some(one => isUnchanged({ version, origin: one.version }));
  }
}
