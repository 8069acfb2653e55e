import type { PeerId } from '../../core/kernel/machine.ts';
import type { Profile } from '../../core/ring/traits.ts';
import { kindOfTab, lineageOf, profileAt, verdictOf } from '../../runtime/holder/seats.ts';
import type { HolderCandidate, CandidateKind } from '../../runtime/holder/seats.ts';
import type { Page } from './page.ts';
import type { PeerRun, SimulatedPeer } from './peer-run.ts';
import type { WorldParts } from './world-parts.ts';

/** From the end of a tab until a sibling runs its peer. */
const ADOPTION_MS = 300;

/** How long a tab may stand still before a sibling takes its peer. */
const SUSPENDED_MS = 7_000;

/** What `Holders` needs of `PeerRuns`. */
interface Runs {
  readonly byId: ReadonlyMap<PeerId, PeerRun>;
  start(host: SimulatedPeer, position: null, owner: null): PeerRun;
  kill(host: SimulatedPeer): void;
  command(host: SimulatedPeer, command: { readonly type: 'leave' }): void;
  tellProfile(run: PeerRun): void;
}

/** What the tabs of one browser share. */
type Browser = {
  /** The runs that take part in the election. */
  readonly runs: Set<PeerRun>;
  readonly named: Map<string, PeerId>;
  /** Peers that ended with cells, or as the holder, and that no tab runs. */
  readonly orphans: Set<SimulatedPeer>;
};

/**
 * Elects the holder of each browser by the rules of real pages, and lets a sibling adopt it when its tab ends. Peers
 * without cells are not adopted: nothing depends on them.
 */
export class Holders {
  readonly #parts: WorldParts;
  readonly #runs: Runs;
  readonly #browsers = new Map<string, Browser>();
  /** For each adopted peer, the run of the tab that has adopted it. */
  readonly #adopters = new Map<SimulatedPeer, PeerRun>();
  readonly #leaving = new WeakSet<PeerRun>();
  /** What each run was last told, if that was not just the profile of its tab. */
  readonly #told = new WeakMap<PeerRun, string>();
  /** Tabs that still stand still, while a sibling runs their peer. */
  readonly #suspended = new Map<SimulatedPeer, PeerRun>();
  /** Tells the latest stop of a run from earlier ones. */
  readonly #stops = new WeakMap<PeerRun, unknown>();

  constructor(parts: WorldParts, runs: Runs) {
    this.#parts = parts;
    this.#runs = runs;
  }

  isAdopted(host: SimulatedPeer): boolean {
    return this.#adopters.has(host);
  }

  isSuspended(host: SimulatedPeer): boolean {
    return this.#suspended.has(host);
  }

  /** The peers that the tab of this run has adopted. */
  adoptedBy(run: PeerRun): SimulatedPeer[] {
    return [...this.#adopters].flatMap(([host, adopter]) => (adopter === run ? [host] : []));
  }

  /** The holder in the browser and lineage of the run; null if there is none, or the run takes no part. */
  holderOf(run: PeerRun): PeerId | null {
    const browser = this.#browserOf(run);
    const lineage = lineageOfRun(run);
    if (!browser || lineage === null) return null;
    return verdictOf(lineage, this.#seats(browser), browser.named).holder;
  }

  /** Whether the peer's browser has last elected it, even if it does not run. */
  isNamed({ id, profile }: SimulatedPeer): boolean {
    return [...(this.#browsers.get(profile.browser)?.named.values() ?? [])].includes(id);
  }

  /** Notes that the tab of `adopter` is about to run this peer. False if that tab takes no part in the election. */
  adopt(host: SimulatedPeer, adopter: PeerRun): boolean {
    if (!this.#browserOf(adopter)) return false;
    this.#adopters.set(host, adopter);
    return true;
  }

  /** Another tab has taken the store of a tab that stands still, and has left it this one. */
  onExchanged(taken: SimulatedPeer, given: SimulatedPeer): void {
    const run = this.#suspended.get(taken);
    if (run) this.#suspended.set(given, run);
    this.#suspended.delete(taken);
  }

  /** The other runs of the browser whose holder this run is. */
  siblingsOf(run: PeerRun): PeerRun[] {
    const runs = [...(this.#browserOf(run)?.runs ?? [])];
    return runs.filter(other => other !== run && this.holderOf(other) === run.id);
  }

  profileOf(run: PeerRun): Profile {
    const { profile } = this.#adopters.get(run.host)?.host ?? run.host;
    const browser = this.#browserOf(run);
    if (!browser) return profile;
    return profileAt(this.#seatOf(browser, run), profile, this.#seats(browser), browser.named);
  }

  onStart(run: PeerRun): void {
    const { profile, isInMemory } = run.host;
    if (profile.placement !== 'auto' || isInMemory) return;
    const known = this.#browsers.get(profile.browser);
    const browser = known ?? { runs: new Set(), named: new Map(), orphans: new Set() };
    this.#browsers.set(profile.browser, browser);
    browser.runs.add(run);
    browser.orphans.delete(run.host);
    this.#review(browser);
  }

  /** The run has a place or another role. */
  onChanged(run: PeerRun): void {
    const browser = this.#browserOf(run);
    if (browser) this.#review(browser);
  }

  /** The run is about to hand its cells over. */
  onLeave(run: PeerRun): void {
    this.#leaving.add(run);
    this.onChanged(run);
  }

  /** The run has ended. Returns the others of its browser, which see that its lock is free. */
  onEnd(run: PeerRun): PeerRun[] {
    const browser = this.#browserOf(run);
    if (!browser) return [];
    const isHolder = this.holderOf(run) === run.id;
    const hasCells = [...(run.peer.keeper?.parts.slots.all() ?? [])].some(
      one => one.cells.size > 0,
    );
    browser.runs.delete(run);
    this.#adopters.get(run.host)?.owner?.onHostedChanged();
    this.#adopters.delete(run.host);
    if (isHolder || hasCells) browser.orphans.add(run.host);
    else if (this.#leaving.has(run)) forget(browser, run.id);
    for (const host of this.adoptedBy(run)) this.#runs.kill(host);
    // Later, because the store may be removed in this very moment.
    if (browser.runs.size > 0) this.#parts.time.after(0, () => this.#review(browser));
    return [...browser.runs];
  }

  /** The page of the run stands still, with all its peers. */
  onPause(run: PeerRun, forMs: number): void {
    const { sim, time } = this.#parts;
    for (const host of this.adoptedBy(run)) sim.pause(host, forMs);
    const browser = this.#browserOf(run);
    if (!browser || forMs <= SUSPENDED_MS || this.isAdopted(run.host)) return;
    time.after(SUSPENDED_MS, () => {
      const holder = this.holderOf(run);
      const hasHolder = [run.host, ...this.adoptedBy(run)].some(({ id }) => id === holder);
      if (!hasHolder || !sim.isPaused(run.host) || this.#awakeIn(browser).length === 0) return;
      this.#suspended.set(run.host, run);
      this.#runs.kill(run.host);
      time.at(run.pausedUntilMs, () => this.#wake(run));
    });
  }

  /** A phone has stopped the page. Any other tab of its browser takes its peers, also one that opens later. */
  onStopped(page: Page): void {
    const { host } = page;
    const run = this.#runs.byId.get(host.id);
    const browser = run && this.#browserOf(run);
    if (!browser || this.isAdopted(host)) return;
    const look = (wasAwaited: boolean): void => {
      if (run.isOver || this.#stops.get(run) !== look || !page.isStopped) return;
      const isAwaited = this.#awakeIn(browser).length > 0;
      if (!isAwaited || !wasAwaited) {
        return this.#parts.time.after(SUSPENDED_MS / 2, () => look(isAwaited));
      }
      this.#suspended.set(host, run);
      this.#parts.network.stopped.delete(page);
      this.#runs.kill(host);
    };
    this.#stops.set(run, look);
    look(false);
  }

  /** The phone runs the tab's page again. */
  onWoken(host: SimulatedPeer): void {
    const run = this.#suspended.get(host);
    if (run) this.#wake(run);
  }

  /** The tab has ended, so it will not wake up. */
  onClosed(host: SimulatedPeer): void {
    this.#suspended.delete(host);
  }

  #wake(run: PeerRun): void {
    const [host] = [...this.#suspended].find(([, one]) => one === run) ?? [];
    if (!host) return;
    this.#suspended.delete(host);
    if (!run.owner) return void this.#runs.start(host, null, null);
    run.owner.onRestart('another tab has adopted its peer');
    this.#parts.pages.at(host)?.runTasks();
  }

  #browserOf(run: PeerRun): Browser | null {
    const browser = this.#browsers.get(run.host.profile.browser);
    return browser?.runs.has(run) ? browser : null;
  }

  #seats(browser: Browser): HolderCandidate[] {
    return Array.from(browser.runs, run => this.#seatOf(browser, run));
  }

  #seatOf({ named }: Browser, run: PeerRun): HolderCandidate {
    const lineage = lineageOfRun(run);
    const isElected = lineage !== null && named.get(lineage) === run.id;
    const { isHidden = false } = (this.#adopters.get(run.host)?.host ?? run.host).profile;
    return { peer: run.id, kind: this.#kindOf(run), lineage, isElected, isHidden };
  }

  #kindOf(run: PeerRun): CandidateKind {
    if (this.#leaving.has(run) || run.host.isSetAside) return 'unfit';
    const adopter = this.#adopters.get(run.host);
    if (!adopter) return kindOfTab(run.host.profile.role);
    return adopter.host.profile.role === 'always-on' ? 'unfit' : 'adopted';
  }

  #review(browser: Browser): void {
    const { tabs, time } = this.#parts;
    for (const host of browser.orphans) {
      if (host.store.recordCount > 0 && !tabs.abandoned.has(host)) continue;
      browser.orphans.delete(host);
      forget(browser, host.id);
    }
    const seats = this.#seats(browser);
    for (const lineage of new Set(seats.flatMap(seat => seat.lineage ?? []))) {
      const { holder, candidates } = verdictOf(lineage, seats, browser.named);
      const elected = holder ?? candidates[0];
      if (!elected) continue;
      forget(browser, elected);
      browser.named.set(lineage, elected);
    }
    for (const run of [...browser.runs]) this.#tell(run);
    if (browser.orphans.size > 0) time.after(ADOPTION_MS, () => this.#adopt(browser));
  }

  #tell(run: PeerRun): void {
    const profile = this.profileOf(run);
    const { isSibling, holder, role, isHidden } = profile;
    const told = profile === run.host.profile ? '' : `${isSibling} ${holder} ${role} ${isHidden}`;
    if (told !== (this.#told.get(run) ?? '')) {
      this.#told.set(run, told);
      // In a step of its own: the run may be in the middle of one.
      const tell = () => this.#runs.tellProfile(run);
      if (run.peer.ring.state.standing === 'idle') tell();
      else this.#parts.time.after(0, tell);
      run.owner?.onHostedChanged();
    }
    const adopter = this.#adopters.get(run.host);
    if (!adopter) return;
    adopter.owner?.onHostedChanged();
    const isDue = run.peer.ring.state.isOnRing && !this.#leaving.has(run);
    if (isDue && this.holderOf(run) !== run.id) {
      this.#leaving.add(run);
      this.#parts.time.after(0, () => {
        if (!run.isOver) this.#runs.command(run.host, { type: 'leave' });
      });
    }
  }

  /** The tabs that could adopt a peer. */
  #awakeIn({ runs }: Browser): PeerRun[] {
    const isTab = ({ host }: PeerRun): boolean => !this.isAdopted(host) && !host.isSetAside;
    const isAwake = (run: PeerRun): boolean => !this.#parts.sim.isPaused(run.host);
    return [...runs].filter(run => isTab(run) && isAwake(run) && !this.#leaving.has(run));
  }

  #adopt(browser: Browser): void {
    const adopter = this.#awakeIn(browser).find(({ peer }) => peer.ring.state.isOnRing);
    if (!adopter) return;
    for (const host of [...browser.orphans]) {
      if (host.peer || host.isSetAside || this.#parts.tabs.abandoned.has(host)) continue;
      if (host.store.recordCount === 0) continue;
      this.#adopters.set(host, adopter);
      host.onLineageConflict = adopter.owner?.config.onLineageConflict;
      this.#runs.start(host, null, null);
    }
  }
}

function lineageOfRun({ peer }: PeerRun): string | null {
  const terms = peer.ring.state.terms ?? peer.formerPlace?.terms;
  return terms ? lineageOf(terms) : null;
}

function forget({ named }: Browser, peer: PeerId): void {
  for (const [lineage, holder] of named) if (holder === peer) named.delete(lineage);
}
