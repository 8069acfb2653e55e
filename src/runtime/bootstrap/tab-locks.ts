import { whenAborted } from '../abort.ts';
import { PAGE_ID_PATTERN } from './page-id.ts';
import { waitForLock } from '../page-locks.ts';

/**
 * The role that a page shows by holding a lock. `member`: on the ring. `joiner`: was given members, and may be on
 * their ring by now. `holder`: a candidate that has a store.
 */
export type Role = 'member' | 'joiner' | 'holder';

/** A lock that this page has or has requested. */
export type HeldLock = {
  /** Resolves when the lock is granted; rejects if it was released or refused before. */
  readonly granted: Promise<void>;
  release(): void;
};

/**
 * The Web Locks of one network. A page has a lock for as long as it lives and no longer, however it ends: so only
 * these lists of members and holders are always up to date.
 */
export class TabLocks {
  readonly #locks: LockManager;
  readonly #network: string;
  readonly #page: string;

  constructor(locks: LockManager, network: string, page: string) {
    this.#locks = locks;
    this.#network = network;
    this.#page = page;
  }

  /** Requests the lock that a page holds while it founds: only one can have it. */
  requestFounder(): HeldLock {
    return this.#request(`tabring/founder/${this.#network}`);
  }

  /** Requests the lock that a page holds while it has this role. */
  request(role: Role): HeldLock {
    return this.#request(this.#prefix(role) + this.#page);
  }

  /** Other pages that have one of these roles. Rejects where the browser refuses to list locks. */
  async others(...roles: readonly Role[]): Promise<readonly string[]> {
    const prefixes = roles.map(role => this.#prefix(role));
    const { held = [] } = await this.#locks.query();
    return held
      .map(({ name = '' }) => {
        const prefix = prefixes.find(each => name.startsWith(each));
        return prefix === undefined ? '' : name.slice(prefix.length);
      })
      .filter(page => PAGE_ID_PATTERN.test(page) && page !== this.#page);
  }

  /**
   * Resolves when that page no longer has this role, however that ended. Rejects when `signal` fires, or the browser
   * refuses.
   */
  async whenOver(role: Role, page: string, signal: AbortSignal): Promise<void> {
    // Shared, so that pages that wait for the same one do not wait for each other.
    await waitForLock(this.#locks, this.#prefix(role) + page, { mode: 'shared', signal }, () => {});
  }

  #prefix(role: Role): string {
    return `tabring/${role}/${this.#network}/`;
  }

  #request(name: string): HeldLock {
    const released = new AbortController();
    const { signal } = released;
    const granted = new Promise<void>((resolve, reject) => {
      const hold = (): Promise<void> => {
        resolve();
        return whenAborted(signal);
      };
      // Rejects when it is released before it was granted, or when the page may not have locks.
      waitForLock(this.#locks, name, { signal }, hold).catch(reject);
    });
    granted.catch(() => {}); // A caller that releases it early does not await it.
    return { granted, release: () => released.abort() };
  }
}
