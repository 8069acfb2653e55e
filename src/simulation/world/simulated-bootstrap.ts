import { TabringError } from '../../core/kernel/errors.ts';
import {
  Attendance,
  ATTENDANCE_CONFIG,
  type AttendanceOptions,
} from '../../runtime/bootstrap/attendance.ts';
import type {
  ConnectOptions,
  IntroduceOptions,
  Introduction,
} from '../../runtime/bootstrap/bootstrap.ts';
import { BROADCAST_BOOTSTRAP_CONFIG } from '../../runtime/bootstrap/broadcast-bootstrap.ts';
import { CombinedBootstrap } from '../../runtime/bootstrap/combined-bootstrap.ts';
import { LockElection } from '../../runtime/bootstrap/lock-election.ts';
import type {
  PageBootstrap,
  PageContact,
  TabsBootstrap,
} from '../../runtime/bootstrap/page-bootstrap.ts';
import type { HeldLock, Role } from '../../runtime/bootstrap/tab-locks.ts';
import { deadline, Deferred, pause, throwIfAborted, withSignals } from '../../runtime/wait.ts';
import type { Page } from './page.ts';
import type { PeerRun } from './peer-run.ts';
import { SimulatedLine, type LineWorld } from './simulated-line.ts';

/** A first link that is about to open: its other end. */
export type SimulatedLink = { readonly run: PeerRun; close(): void };

export type BootstrapWorld = LineWorld & {
  /** The bootstraps of all sessions, by the id of their page. */
  readonly bootstraps: Map<string, SimulatedBootstrap>;
  /** The members that are in no page. */
  bareMembers(): readonly PeerRun[];
};

export type SimulatedBootstrapOptions = Pick<
  AttendanceOptions<SimulatedLink>,
  'isAlwaysOn' | 'mark' | 'onGivenWay' | 'onProblem' | 'onTrace'
> & {
  readonly id: string;
  /** The name under which the server knows the network. Pages meet only those with the same name. */
  readonly network: string;
  /** The page's own peer; null while it does not run. */
  run(): PeerRun | null;
  onVault(): void;
};

/** At most this many tabs of a browser, or bare peers, are tried. */
const CONTACT_COUNT_MAX = 4;

/** Interval of the checks whether a contact that is paused or cut off answers. */
const CALL_AGAIN_MS = 100;

/**
 * The bootstrap of one simulated session. `CombinedBootstrap`, `Attendance` and `LockElection` are the real ones. Simulated
 * are the line to the server, the browser's locks and channel, and the handshake of a first link.
 *
 * Bare peers have no page, so no server lists them. Each page finds them as it finds the tabs of its own browser.
 */
export class SimulatedBootstrap {
  readonly combined: CombinedBootstrap<SimulatedLink>;
  readonly line: SimulatedLine;
  readonly #world: BootstrapWorld;
  readonly #page: Page;
  readonly #options: SimulatedBootstrapOptions;
  readonly #attendance: Attendance<SimulatedLink>;
  readonly #election: LockElection;
  readonly #closed = new AbortController();
  /** The Web Locks that the page holds. */
  readonly #roles = new Set<Role | 'founder'>();
  /** Set while it waits for the founder's lock. */
  #founding: Deferred<void> | null = null;

  constructor(world: BootstrapWorld, page: Page, options: SimulatedBootstrapOptions) {
    const { id, network, onVault } = options;
    const clock = page.environment;
    this.#world = world;
    this.#page = page;
    this.#options = options;

    const line = new SimulatedLine(world, page, {
      id,
      network,
      onVault,
      onOpen: () => this.#attendance.onOpen(),
      onLost: () => this.#attendance.onLost(),
      onMarked: lineages => this.#attendance.onMarked(lineages),
    });
    this.line = line;

    this.#attendance = new Attendance({
      ...options,
      line: {
        id,
        get isOpen() {
          return line.isOpen;
        },
        open: signal => line.open(signal),
        reopen: () => line.reopen(),
        ask: (request, signal) => line.ask(request, signal),
        connect: (other, how) => this.#connect(other, { ...how, isThroughServer: true }),
      },
      clock,
      config: ATTENDANCE_CONFIG,
      onStanding: () => line.keep(this.#attendance.standing !== 'none'),
      onRegistered: () => {},
    });

    this.#election = new LockElection({
      locks: {
        request: role => this.#hold(role),
        requestFounder: () => this.#requestFounder(),
        others: async (...roles) => this.#pagesWith(roles),
      },
      clock,
      collectMs: BROADCAST_BOOTSTRAP_CONFIG.collectMs,
    });

    this.combined = new CombinedBootstrap({ tabs: this.#tabs(), server: this.#server(), clock });
    world.bootstraps.set(id, this);
    page.onEnd.add(this.#onCrashed);
  }

  /** The run to which this page's newcomers are sent, or the bare peer of this id. */
  runOf(page: string): PeerRun | null {
    const bootstrap = this.#world.bootstraps.get(page);
    if (bootstrap) return bootstrap.#options.run();
    return this.#world.bareMembers().find(({ id }) => id === page) ?? null;
  }

  readonly #onCrashed = (): void => this.#end({ isGoodbye: false });

  #end(how: { readonly isGoodbye: boolean }): void {
    this.#page.onEnd.delete(this.#onCrashed);
    this.line.close(how);
    this.#releaseFounder();
    this.#world.bootstraps.delete(this.#options.id);
  }

  #server(): PageBootstrap<SimulatedLink> {
    const attendance = this.#attendance;
    return {
      page: this.#options.id,
      onLink: null,
      introduce: options => attendance.introduce(options),
      findMembers: options => attendance.findMembers(options),
      setMember: isMember => attendance.setMember(isMember),
      iceServers: async () => [],
      renounce: how => this.line.sayLeave(how),
      close: () => {
        attendance.close();
        this.#end({ isGoodbye: true });
      },
    };
  }

  // The tabs of the browser.

  #tabs(): TabsBootstrap<SimulatedLink> {
    const whileOpen = <T>(options: IntroduceOptions, work: (signal: AbortSignal) => Promise<T>) =>
      withSignals([options.signal, this.#closed.signal], work);

    return {
      page: this.#options.id,
      onLink: null,
      introduceProvisionally: options =>
        whileOpen(options, signal => this.#introduce({ ...options, signal })),
      confirmFounder: options =>
        whileOpen(options, async signal => {
          const mayFound = await this.#election.confirm({
            holdsStore: await options.holdsStore,
            signal,
          });
          return mayFound && this.#pagesWith(['member']).length === 0; // A bare peer asks for no lock.
        }),
      findMembers: async () => this.#contacts(),
      setMember: isMember => this.#stand(isMember ? 'member' : null),
      close: () => {
        this.#stand(null);
        this.#closed.abort();
      },
    };
  }

  async #introduce({ holdsStore, signal }: IntroduceOptions): Promise<Introduction<SimulatedLink>> {
    this.#roles.delete('member');
    this.#roles.delete('joiner');

    for (;;) {
      throwIfAborted(signal);
      const contacts = this.#contacts();
      if (contacts.length > 0) {
        this.#stand('joiner');
        return { role: 'joiner', contacts };
      }

      const outcome = await this.#election.stand({ holdsStore: await holdsStore, signal });
      if (outcome === 'elected') return { role: 'founder' };
    }
  }

  #stand(role: 'member' | 'joiner' | null): void {
    this.#roles.delete('member');
    this.#roles.delete('joiner');
    if (role) this.#roles.add(role);
    this.#election.release();
  }

  #contacts(): PageContact<SimulatedLink>[] {
    // A tab that runs answers the query first.
    const isPaused = (page: string): number => Number(this.#isPaused(this.runOf(page)));
    const pages = this.#pagesWith(['member']).sort((a, b) => isPaused(a) - isPaused(b));

    return pages.slice(0, CONTACT_COUNT_MAX).map(page => ({
      label: `${page}, a tab of this browser`,
      page,
      connect: options => this.#connect(page, { ...options, isThroughServer: false }),
    }));
  }

  #isPaused(run: PeerRun | null): boolean {
    return run === null || run.pausedUntilMs > this.#world.time.now();
  }

  /** The other tabs of the browser. A partition also separates those. */
  #siblings(): SimulatedBootstrap[] {
    const { host } = this.#page;
    return [...this.#world.bootstraps.values()].filter(other => {
      const theirs = other.#page.host;
      const isSibling = theirs.profile.browser === host.profile.browser && other !== this;
      return (
        isSibling &&
        other.#options.network === this.#options.network &&
        this.#world.network.canOpen(host, theirs)
      );
    });
  }

  #pagesWith(roles: readonly Role[]): string[] {
    const { signaling, network } = this.#world;
    const { host, environment } = this.#page;
    const siblings = this.#siblings().filter(other => roles.some(role => other.#roles.has(role)));
    const pages = siblings.map(other => other.#options.id);
    if (!roles.includes('member')) return pages;

    const bare = this.#world.bareMembers().filter(run => {
      const isKnown = signaling.listsMembers || run.host.profile.browser === host.profile.browser;
      return isKnown && network.canOpen(host, run);
    });
    const start = bare.length > 1 ? Math.floor(environment.random() * bare.length) : 0;
    return [...pages, ...[...bare.slice(start), ...bare.slice(0, start)].map(({ id }) => id)];
  }

  #hold(role: Role): HeldLock {
    this.#roles.add(role);
    return { granted: Promise.resolve(), release: () => void this.#roles.delete(role) };
  }

  #requestFounder(): HeldLock {
    const founding = new Deferred<void>();
    const isTaken = this.#siblings().some(other => other.#roles.has('founder'));
    this.#founding = founding;
    if (!isTaken) this.#grantFounder();
    return { granted: founding.reached, release: () => this.#releaseFounder() };
  }

  #grantFounder(): void {
    const founding = this.#founding;
    this.#founding = null;
    this.#roles.add('founder');
    this.#page.post(() => founding?.reach());
  }

  #releaseFounder(): void {
    this.#founding = null;
    if (!this.#roles.delete('founder')) return;

    // The next tab in turn, by the order in which the sessions have begun.
    const all = [...this.#world.bootstraps.values()];
    const at = all.indexOf(this);
    const { browser } = this.#page.host.profile;
    const next = [...all.slice(at + 1), ...all.slice(0, at)].find(
      other => other.#founding && other.#page.host.profile.browser === browser,
    );
    if (next) next.#grantFounder();
  }

  // First links.

  /** The offer and the answer take one round trip. A page that is paused answers later, and one that is cut off never. */
  async #connect(
    page: string,
    { signal, onAlive, isThroughServer }: ConnectOptions & { readonly isThroughServer: boolean },
  ): Promise<SimulatedLink> {
    const { network, bootstraps } = this.#world;
    const { environment } = this.#page;
    const late = deadline(environment, BROADCAST_BOOTSTRAP_CONFIG.linkMs);

    const call = async (limit: AbortSignal): Promise<SimulatedLink> => {
      if (isThroughServer) await this.line.open(limit);

      for (;;) {
        const run = this.runOf(page);
        const other = bootstraps.get(page);
        const { host } = this.#page;
        const roundTripMs = run ? network.delayMs(host, run) + network.delayMs(run, host) : 0;
        await pause(environment, roundTripMs, limit);

        const isGone = !run || run.isOver || (other !== undefined && !bootstraps.has(page));
        if (isGone || (isThroughServer && other && !this.line.reaches(other.line))) throw gone();
        if (other && !other.#roles.has('member')) throw gone();

        if (!this.#isPaused(run)) onAlive?.();
        if (!this.#isPaused(run) && network.canOpen(host, run)) return { run, close: () => {} };
        await pause(environment, CALL_AGAIN_MS, limit);
      }
    };

    try {
      return await withSignals([signal, late.signal, this.#closed.signal], call);
    } catch (error) {
      if (signal.aborted || !late.signal.aborted) throw error;
      throw new TabringError('unreachable', 'no link could be opened in time');
    } finally {
      late.stop();
    }
  }
}

function gone(): TabringError {
  return new TabringError('unreachable', 'the other tab is no longer connected');
}
