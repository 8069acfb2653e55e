import { codeOf } from '../../kit/errors.ts';
import { isOfReadLink } from './codes.ts';
import type { DeviceStore } from './device-store.ts';
import { secretsToTry, type Entry } from './list.ts';
import type { Counts, Place, Rings, Site } from './site.ts';

/** Whether the error says that another secret opens this browser's data of the group. */
function isOtherSecret(error: unknown): boolean {
  return codeOf(error) === 'secret-changed' || codeOf(error) === 'secret-unknown';
}

/** What this browser stores of the listed groups: it counts their unsent edits, and erases them. */
export class GroupData {
  readonly #site: Site;
  readonly #store: DeviceStore;
  readonly #network: string;

  constructor(site: Site, store: DeviceStore, network: string) {
    this.#site = site;
    this.#store = store;
    this.#network = network;
  }

  countsOf(id: string): Counts {
    const { unsent = 0, rejected = 0 } = this.#store.device.held.find(each => each.id === id) ?? {};
    return { unsent, rejected };
  }

  hasEdits(id: string): boolean {
    const { unsent, rejected } = this.countsOf(id);
    return unsent + rejected > 0;
  }

  noteCounts(id: string, counts: Partial<Counts>): void {
    this.#store.update(({ held }) => ({
      held: held.map(each => (each.id === id ? { ...each, ...counts } : each)),
    }));
  }

  /** Reads the number of unsent edits from the disk. A page may have closed before it noted its last edit. */
  async recount(entry: Entry): Promise<void> {
    const unsent = await this.#withSecret(entry, (rings, place) => rings.pending(place));
    this.noteCounts(entry.id, { unsent: unsent ?? 0 });
  }

  /** Rejects with `busy` while the group has edits, unless it is forced. The list then shows them. */
  async erase(entry: Entry, force: boolean): Promise<void> {
    try {
      await this.#withSecret(entry, (rings, place) => rings.forget({ ...place, force }));
    } catch (error) {
      // The page has opened a later link without listing it. That must not keep the group in the list for ever.
      if (force && isOtherSecret(error)) return;

      if (codeOf(error) === 'busy') {
        await this.recount(entry);
        if (!this.hasEdits(entry.id)) this.noteCounts(entry.id, { rejected: 1 });
      }
      throw error;
    }
  }

  /** Only the secret with which this browser has joined last opens its data, and that need not be the latest one. */
  async #withSecret<T>(
    entry: Entry,
    work: (rings: Rings, place: Place) => Promise<T>,
  ): Promise<T | undefined> {
    const secrets = secretsToTry(entry).filter(({ secret }) => !isOfReadLink(secret));
    for (const [index, { secret }] of secrets.entries()) {
      try {
        return await work(await this.#site.rings(), { network: this.#network, secret });
      } catch (error) {
        if (!isOtherSecret(error) || index === secrets.length - 1) throw error;
      }
    }
    return undefined;
  }
}
