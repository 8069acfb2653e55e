import type { SimulatedBrowser } from '../../api/platform/simulated-storage.ts';
import { Deferred } from '../../runtime/wait.ts';
import type { SessionWorld } from './page-world.ts';
import { never, type Page } from './page.ts';
import type { SimulatedPeer } from './peer-run.ts';

/** The delay of a broadcast channel, and of a lock that passes to another tab. */
const PASS_MS = 1;

/** A tab that waits for the lock takes it from a holder that has been suspended for this long, as `WatchedLock` does. */
const SILENT_MS = 2_500;

type LockRequest = {
  readonly page: Page;
  readonly granted: Deferred<void>;
  /** Fails when another tab takes the lock away. */
  readonly stolen: Deferred<never>;
};

/** What the open pages of one browser have in common. */
type OpenTabs = {
  /** The first request holds the lock. */
  readonly requests: LockRequest[];
  readonly listeners: Map<Page, () => void>;
};

/** The record of this name that all tabs of the host's browser use. It lasts as long as the disk of one of them. */
export function sharedRecord<T>(
  world: Pick<SessionWorld, 'tabsInBrowser'>,
  host: SimulatedPeer,
  name: string,
  create: () => T,
): T {
  const owner = world.tabsInBrowser(host).find(({ serviceData }) => serviceData.has(name));
  const record = owner ? (owner.serviceData.get(name) as T) : create();
  host.serviceData.set(name, record);
  return record;
}

/** The disk, the lock and the channel by which the page shares an outbox with the other tabs of its browser. */
export function browserOf(world: SessionWorld, page: Page): SimulatedBrowser {
  const empty = (): OpenTabs => ({ requests: [], listeners: new Map() });
  const { requests, listeners } = sharedRecord(world, page.host, 'open-tabs', empty);
  const release = (request: LockRequest): void => {
    const index = requests.indexOf(request);
    if (index >= 0) requests.splice(index, 1);
    const [next] = requests;
    if (index === 0) next?.page.environment.after(PASS_MS, () => next.granted.reach());
  };
  const watchHolder = (request: LockRequest, suspect?: LockRequest): void => {
    const [holder] = requests;
    if (!holder || requests.indexOf(request) < 1) return;
    if (holder === suspect && holder.page.isSuspended) {
      holder.page.post(() => holder.stolen.fail(new DOMException('lock broken', 'AbortError')));
      release(holder);
    }
    const next = holder.page.isSuspended ? holder : undefined;
    page.environment.after(next ? SILENT_MS : SILENT_MS / 10, () => watchHolder(request, next));
  };
  const leave = (): void => {
    listeners.delete(page);
    for (const request of requests.filter(one => one.page === page)) release(request);
  };
  void page.whileOpen(never()).then(leave);
  return {
    records: create => sharedRecord(world, page.host, 'offline', create),
    async exclusively(work) {
      if (page.isOver) return never();
      const request: LockRequest = { page, granted: new Deferred(), stolen: new Deferred() };
      try {
        if (requests.push(request) > 1) {
          watchHolder(request);
          await Promise.race([request.granted.reached, request.stolen.reached]);
        }
        await Promise.race([work(), request.stolen.reached]);
      } finally {
        release(request);
      }
    },
    announce() {
      for (const [other, listener] of listeners) {
        if (other !== page) other.environment.after(PASS_MS, listener);
      }
    },
    listen: listener => {
      if (!page.isOver) listeners.set(page, listener);
    },
    close: () => void listeners.delete(page),
  };
}
