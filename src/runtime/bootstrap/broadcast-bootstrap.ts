import { TabringError } from '../../core/kernel/errors.ts';
import type { Clock } from '../clock.ts';
import type { Link } from '../link/link.ts';
import type { LocalLinksChoice } from '../link/local-links.ts';
import { BallotElection, type BallotConfig } from './ballot-election.ts';
import type { IntroduceOptions, Introduction } from './bootstrap.ts';
import type { BroadcastMessage } from './broadcast-message.ts';
import type { PageContact, TabsBootstrap } from './page-bootstrap.ts';
import type { Candidate, Election } from './election.ts';
import { LockElection } from './lock-election.ts';
import { newPageId, shortId } from './page-id.ts';
import { TabChannel } from './tab-channel.ts';
import { TabLinks, type TabLinksConfig } from './tab-links.ts';
import { pageLocks } from '../page-locks.ts';
import { TabLocks, type HeldLock } from './tab-locks.ts';
import { pause, Deferred, throwIfAborted, unlessAborted } from '../wait.ts';
import { runningClock } from '../running-clock.ts';

export type BroadcastBootstrapConfig = TabLinksConfig &
  BallotConfig & {
    /** How long members have to answer. */
    readonly queryMs: number;
    /** The same when none has answered, although the locks show that members exist. */
    readonly busyMs: number;
    /** Interval of the checks for answers; usually all members have answered by the first one. */
    readonly lookMs: number;
    /** How long to wait for a page with a store that was opened at the same moment, and takes precedence. */
    readonly collectMs: number;
    /** Minimum time between two introductions of one page. */
    readonly requestTimeoutMs: number;
  };

export const BROADCAST_BOOTSTRAP_CONFIG: BroadcastBootstrapConfig = {
  linkMs: 6_000,
  answerMs: 3_000,
  incomingCountMax: 32,
  queryMs: 300,
  busyMs: 1_000,
  lookMs: 20,
  collectMs: 300,
  requestTimeoutMs: 100,
  beatMs: 100,
  windowMs: 400,
  objectionMs: 200,
  silenceMs: 1_000,
  founderSilenceMs: 3_000,
};

export type BroadcastBootstrapOptions = {
  readonly network: string;
  /** This page's id; random by default. */
  readonly page?: string;
  readonly clock?: Clock;
  readonly config?: Partial<BroadcastBootstrapConfig>;
  /** The browser's by default; null to use none. */
  readonly locks?: LockManager | null;
  /** When links need no WebRTC; 'fallback' by default. */
  readonly localLinks?: LocalLinksChoice;
};

/** Maximum number of answers remembered; a browser has fewer tabs. */
const ANSWERS_MAX = 1_000;

/** Number of answers that are enough: members that are known but have not answered are tried last. */
const ANSWERS_ENOUGH = 2;

/** Maximum number of members contacted; more would not help. */
const CONTACTS_MAX = 8;

/**
 * First contact among the tabs of one browser profile and origin, with no server. Members answer over a
 * `BroadcastChannel`, which also reaches hidden tabs at once, and Web Locks, where available, show for certain which
 * pages are members and which one founds.
 */
export class BroadcastBootstrap implements TabsBootstrap {
  readonly page: string;
  onLink: ((link: Link) => void) | null = null;

  readonly #clock: Clock;
  readonly #config: BroadcastBootstrapConfig;
  readonly #channel: TabChannel;
  readonly #links: TabLinks;
  #locks: TabLocks | null;
  #election: Election;
  readonly #closed = new AbortController();
  #lock: HeldLock | null = null;
  #standing: 'none' | 'joiner' | 'member' = 'none';
  #introducedAtMs = -Infinity;

  constructor(options: BroadcastBootstrapOptions) {
    const { network, page = newPageId(), clock = runningClock, locks = pageLocks() } = options;
    this.page = page;
    this.#clock = clock;
    const config = { ...BROADCAST_BOOTSTRAP_CONFIG, ...options.config };
    this.#config = config;
    this.#channel = new TabChannel(network, page);
    this.#channel.listen(message => this.#take(message));
    this.#locks = locks === null ? null : new TabLocks(locks, network, page);
    this.#election =
      this.#locks === null
        ? this.#ballot()
        : new LockElection({ locks: this.#locks, clock, collectMs: config.collectMs });
    this.#links = new TabLinks({
      network,
      page,
      localLinks: options.localLinks ?? 'fallback',
      channel: this.#channel,
      clock,
      config,
      mayAccept: () => this.#standing === 'member' && this.onLink !== null,
      onLink: link => this.#onNewcomer(link),
    });
  }

  /** Messages on the channel that were dropped as malformed. */
  get malformedCount(): number {
    return this.#channel.malformedCount;
  }

  async introduce(options: IntroduceOptions): Promise<Introduction> {
    for (;;) {
      const introduction = await this.introduceProvisionally(options);
      if (introduction.role === 'joiner' || (await this.confirmFounder(options))) {
        return introduction;
      }
    }
  }

  async introduceProvisionally(options: IntroduceOptions): Promise<Introduction> {
    const signal = AbortSignal.any([options.signal, this.#closed.signal]);
    throwIfAborted(signal);
    this.#stand('none'); // A page that asks is no longer a member.
    try {
      for (;;) {
        await this.#pace(signal);
        const contacts = await this.#findContacts(signal);
        if (contacts.length > 0) {
          await this.#becomeJoiner(signal);
          return { role: 'joiner', contacts };
        }
        const holdsStore = await options.holdsStore;
        if (await this.#elect({ holdsStore, signal })) return { role: 'founder' };
      }
    } catch (error) {
      this.#giveUp();
      throw error;
    }
  }

  async confirmFounder(options: IntroduceOptions): Promise<boolean> {
    const signal = AbortSignal.any([options.signal, this.#closed.signal]);
    try {
      throwIfAborted(signal);
      return await this.#election.confirm({ holdsStore: await options.holdsStore, signal });
    } catch (error) {
      this.#giveUp();
      throw error;
    }
  }

  async findMembers(options: { readonly signal: AbortSignal }): Promise<readonly PageContact[]> {
    const signal = AbortSignal.any([options.signal, this.#closed.signal]);
    throwIfAborted(signal);
    return this.#findContacts(signal);
  }

  setMember(isMember: boolean): void {
    if (this.#closed.signal.aborted) return;
    if (!isMember) this.#giveUp();
    else if (this.#standing !== 'member') void this.#becomeMember();
  }

  iceServers(): Promise<readonly RTCIceServer[]> {
    return Promise.resolve([]);
  }

  close(): void {
    this.#stand('none');
    this.#closed.abort();
    this.#election.close();
    this.#links.close();
    this.#channel.close();
    this.onLink = null;
  }

  #giveUp(): void {
    this.#stand('none');
    this.#election.release();
  }

  /** Whether this page is elected. Falls back to an election without locks if the browser refuses them. */
  async #elect(candidate: Candidate): Promise<boolean> {
    try {
      return (await this.#election.stand(candidate)) === 'elected';
    } catch (error) {
      if (error instanceof TabringError || this.#locks === null) throw error;
      this.#locks = null;
      this.#election.close();
      this.#election = this.#ballot();
      return false;
    }
  }

  #ballot(): Election {
    return new BallotElection({
      page: this.page,
      channel: this.#channel,
      clock: this.#clock,
      config: this.#config,
    });
  }

  /**
   * Takes the joiner's lock before it connects: no page may found a network if the members that this one joins have
   * left by then.
   */
  async #becomeJoiner(signal: AbortSignal): Promise<void> {
    const granted = this.#stand('joiner')?.granted;
    await unlessAborted(granted?.catch(() => {}) ?? Promise.resolve(), signal);
  }

  async #becomeMember(): Promise<void> {
    const lock = this.#stand('member');
    this.#channel.post({ type: 'arrived' });
    // The next page that may found must find the member's lock held already. A browser that refuses this lock has
    // refused the founder's as well.
    await lock?.granted.catch(() => {});
    if (this.#standing === 'member' && this.#lock === lock) this.#election.release();
  }

  /** Takes the lock of a role, and keeps that of the former role until it is granted. */
  #stand(standing: 'none' | 'joiner' | 'member'): HeldLock | null {
    const former = this.#lock;
    const lock = standing === 'none' ? null : (this.#locks?.request(standing) ?? null);
    this.#standing = standing;
    this.#lock = lock;
    if (lock === null) former?.release();
    else void lock.granted.catch(() => {}).then(() => former?.release());
    return lock;
  }

  #take(message: BroadcastMessage): void {
    const { type } = message;
    const isMember = this.#standing === 'member';
    if (type === 'query' && isMember) {
      this.#channel.post({ type: 'member', to: message.from, query: message.query });
    }
    // Another page has overlooked this one, and is about to found.
    if (type === 'candidate' && message.phase !== 'out' && this.#standing !== 'none') {
      this.#channel.post({ type: isMember ? 'arrived' : 'joining' });
    }
  }

  /** Limits how often a page asks again after the members that it was given turned out to be gone. */
  async #pace(signal: AbortSignal): Promise<void> {
    const nextMs = this.#introducedAtMs + this.#config.requestTimeoutMs;
    if (nextMs > this.#clock.now()) await pause(this.#clock, nextMs - this.#clock.now(), signal);
    this.#introducedAtMs = this.#clock.now();
  }

  async #findContacts(signal: AbortSignal): Promise<readonly PageContact[]> {
    const pages = await this.#findPages(signal);
    return pages.slice(0, CONTACTS_MAX).map(page => ({
      label: `${shortId(page)}, a tab of this browser`,
      page,
      connect: ({ signal: given, onAlive }) => {
        onAlive?.(); // It has answered the query, or holds its lock.
        return this.#connect(page, AbortSignal.any([given, this.#closed.signal]));
      },
    }));
  }

  /** Connects to a page; gives up as soon as it is no longer a member, because it will not answer then. */
  async #connect(page: string, signal: AbortSignal): Promise<Link> {
    const over = new AbortController();
    const settled = new AbortController();
    void this.#locks?.whenOver('member', page, settled.signal).then(
      () => over.abort(),
      () => undefined, // It has answered, or there are no locks: then the timeout decides.
    );
    try {
      return await this.#links.call(page, AbortSignal.any([signal, over.signal]));
    } catch (cause) {
      throwIfAborted(signal);
      if (!over.signal.aborted) throw cause;
      throw new TabringError('unreachable', 'the other tab has just left', { cause });
    } finally {
      settled.abort();
    }
  }

  /** Members that answer, in the order of their answers, followed by those that are known from their locks. */
  async #findPages(signal: AbortSignal): Promise<readonly string[]> {
    const answered = new Set<string>();
    const enough = new Deferred<void>();
    let enoughCount = ANSWERS_ENOUGH;
    const look = (): void => {
      if (answered.size >= enoughCount) enough.reach();
    };
    const over = new AbortController();
    const query = newPageId();
    const stop = this.#channel.listen(message => {
      const isAnswer = message.type === 'member' && message.query === query;
      if (!isAnswer && message.type !== 'arrived') return;
      if (answered.size < ANSWERS_MAX) answered.add(message.from);
      look();
    });
    try {
      this.#channel.post({ type: 'query', query });
      // The browser needs as long to list the locks as the members need to answer.
      const listing = this.#listedMembers(signal);
      listing.catch(() => {}); // Handled below, unless it is not needed.
      const listed = await Promise.race([listing, enough.reached.then(() => undefined)]);
      if (listed === null) await this.#waitForAny(answered, signal);
      if (!listed) return [...answered];
      if (listed.length === 0) return []; // The locks show for certain that there are no members.
      enoughCount = Math.min(ANSWERS_ENOUGH, listed.length);
      look();
      const others = await Promise.race([
        enough.reached.then(() => listed.filter(page => !answered.has(page))),
        this.#waitForAll(answered, AbortSignal.any([signal, over.signal])),
      ]);
      return [...answered, ...others];
    } finally {
      over.abort();
      stop();
    }
  }

  /** Without locks the number of members is unknown: waits for the first answers and those that follow soon. */
  async #waitForAny(answered: ReadonlySet<string>, signal: AbortSignal): Promise<void> {
    const { queryMs, lookMs } = this.#config;
    const untilMs = this.#clock.now() + queryMs;
    while (answered.size === 0 && this.#clock.now() < untilMs) {
      await pause(this.#clock, lookMs, signal);
    }
  }

  /**
   * Waits for the listed members. Returns those that are still listed but have not answered: their pages may be busy.
   */
  async #waitForAll(
    answered: ReadonlySet<string>,
    signal: AbortSignal,
  ): Promise<readonly string[]> {
    const { busyMs, queryMs, lookMs } = this.#config;
    const startedAtMs = this.#clock.now();
    for (;;) {
      await pause(this.#clock, lookMs, signal);
      // Listed again, because members that leave stay on the list for a moment.
      const silent = (await this.#listedMembers(signal))?.filter(page => !answered.has(page)) ?? [];
      const waitedMs = this.#clock.now() - startedAtMs;
      if (silent.length === 0 || waitedMs >= (answered.size > 0 ? queryMs : busyMs)) return silent;
    }
  }

  /** Members by their locks; null when there are no locks. */
  async #listedMembers(signal: AbortSignal): Promise<readonly string[] | null> {
    if (this.#locks === null) return null;
    try {
      return await unlessAborted(this.#locks.others('member'), signal);
    } catch {
      throwIfAborted(signal);
      return null;
    }
  }

  #onNewcomer(link: Link): void {
    if (this.#standing === 'member' && this.onLink !== null) this.onLink(link);
    else link.close();
  }
}
