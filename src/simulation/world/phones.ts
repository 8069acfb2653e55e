import { laneFrom } from './link-layer.ts';
import type { Page } from './page.ts';
import type { PeerRun } from './peer-run.ts';
import type { PeerRuns } from './peer-runs.ts';
import type { WorldParts } from './world-parts.ts';

/** Locks and unlocks the screens of simulated phones. */
export class Phones {
  readonly #parts: WorldParts;
  readonly #runs: PeerRuns;
  /** The latest lock of each page, which alone may stop it. */
  readonly #locked = new Map<Page, object>();

  constructor(parts: WorldParts, runs: PeerRuns) {
    this.#parts = parts;
    this.#runs = runs;
  }

  lock(page: Page, hasEvent: boolean, runsForMs: number): void {
    if (page.isStopped) return;
    const lock = {};
    this.#locked.set(page, lock);
    if (hasEvent && !page.isHidden) page.setHidden(true);
    const stop = (): void => {
      if (this.#locked.get(page) === lock) this.#stop(page);
    };
    if (runsForMs < Infinity) this.#parts.time.after(runsForMs, stop);
  }

  unlock(page: Page): void {
    this.#locked.delete(page);
    if (page.isStopped) this.#wake(page);
    if (page.isHidden) page.setHidden(false);
  }

  /** The page has ended. Its tab may load another one, which is visible. */
  forget(page: Page): void {
    this.#locked.delete(page);
    this.#parts.network.stopped.delete(page);
  }

  #stop(page: Page): void {
    const runs = this.#runsIn(page);
    page.isStopped = true;
    for (const listener of page.onStop) listener();
    this.#parts.network.stopped.set(page, [page.host.id, ...runs.map(({ id }) => id)]);
    for (const run of runs) run.pausedUntilMs = Infinity;
    this.#runs.steps.links.refresh(this.#runs.byId.values());
    this.#runs.holders.onStopped(page);
  }

  /** The page finds its connections to other devices closed. */
  #wake(page: Page): void {
    const { steps, holders, byId } = this.#runs;
    const runs = this.#runsIn(page);
    for (const run of runs.flatMap(one => (one.vault ? [one, one.vault] : one))) {
      for (const link of [...run.links.values()]) {
        const other = laneFrom(link, run).to as PeerRun;
        const { browser } = (other.runner ?? other).host.profile;
        if (browser !== page.host.profile.browser) steps.links.drop(run, other);
      }
    }
    page.isStopped = false;
    this.#parts.network.stopped.delete(page);
    steps.links.refresh(byId.values());
    for (const run of runs) run.pausedUntilMs = 0;
    for (const run of runs) steps.wake(run);
    for (const hangUp of [...page.onWake]) hangUp();
    holders.onWoken(page.host);
    page.runTasks();
  }

  /** Without the page's own peer if a sibling has adopted that. */
  #runsIn({ host, formerHosts }: Page): PeerRun[] {
    const { byId, holders } = this.#runs;
    const own = holders.isAdopted(host) ? undefined : byId.get(host.id);
    const hosts = [...(own ? [host, ...holders.adoptedBy(own)] : []), ...formerHosts];
    return hosts.flatMap(({ id }) => byId.get(id) ?? []);
  }
}
