import { TabringError } from '../../core/kernel/errors.ts';
import type { FirstCopy } from '../../core/peer/first-copy.ts';
import type { Session, SessionListener } from '../../runtime/session-contract.ts';
import { Deferred, unlessAborted } from '../../runtime/wait.ts';
import type { CheckedOptions } from '../options.ts';
import type { Platform, Tab } from '../platform/platform.ts';
import type { JoinDeadline } from './join-deadline.ts';
import type { JoinProgress } from './join-progress.ts';
import { explainFallback } from './memory-only.ts';

/** Loads the client of the signaling server, if the tab needs one. Further calls share the first one's result. */
type Load = () => Promise<void>;

/** What `Tabring.join` passes to `FirstJoin.run`. */
type JoinRequest = {
  readonly load: Load;
  readonly deadline: JoinDeadline;
  /** Whether the browser has offline collections of this network, whose rows the page can show without a ring. */
  readonly isEarly: boolean;
};

/** What the first join needs of the `Supervisor`. */
type Ports = {
  readonly tab: Tab;
  readonly progress: JoinProgress;
  /** Fires when the peer has left. */
  readonly left: AbortSignal;
  session(): Session | null;
  /** Resolves when the current session, or one that replaces it, is on a ring. */
  ready(): Promise<Session>;
  /** Zero until the first restart, pause or end. */
  generation(): number;
  checkNotLeft(): void;
  /** Makes one attempt to join. */
  beginSession(signal: AbortSignal): Promise<void>;
  /** Makes attempts in the background, until one succeeds. */
  keepJoining(): void;
  restart(why: string): void;
  /** `join` resolves, whether or not the peer is on a ring. Later failures are `problem` events. */
  markJoined(): void;
  markLeft(): void;
  /** Reports the failure of a `Load` for which `join` has not waited. */
  onLoadFailed(thrown: unknown): void;
};

/**
 * Begins the first session of a `Tabring`, and decides when `join` resolves. A page should show its rows as soon as it
 * can, so the way depends on what the browser has. The first one that applies is taken:
 *
 * 1. `#joinEarly`: the browser has offline collections. `join` resolves when the peer has its id.
 * 2. `#joinBehindLog`: with `localFirst` and `vault`, a new device has read the vault's log without a session. `join`
 *    resolves with that data, when the peer has its id.
 * 3. `#joinLocalFirst`: any other join with `localFirst`. It resolves when the session has verified a log, or is on a ring.
 * 4. `#joinRing`: the usual way. `join` resolves when the peer is on a ring.
 *
 * In the first three ways the peer goes on joining in the background.
 *
 * Invariant: if `run` rejects, the peer has left.
 */
export class FirstJoin {
  readonly #options: CheckedOptions;
  readonly #ports: Ports;
  /** Resolves when the tab has claimed a store, so that its peer has an id. */
  readonly #claimed = new Deferred<void>();
  #onFirstCopy: SessionListener['onFirstCopy'];

  constructor(options: CheckedOptions, ports: Ports) {
    this.#options = options;
    this.#ports = ports;
  }

  /** Whether `join` would resolve with a log that the session downloads. It may wait for that after the peer has joined. */
  get wantsCopy(): boolean {
    return this.#onFirstCopy !== undefined;
  }

  /** The session has begun to download the log. */
  onFirstCopy(arriving: Promise<FirstCopy | null>): void {
    this.#onFirstCopy?.(arriving);
  }

  /** The session has claimed a store. */
  onClaimed(): void {
    this.#claimed.reach();
  }

  /** Resolves to the vault's data if `join` resolves because of it. Rejects as `Tabring.join` does. */
  async run({ load, deadline, isEarly }: JoinRequest): Promise<FirstCopy | void> {
    const { signal } = deadline;
    // A join that does not wait for the ring does not wait for the server's client either, and only reports its failure.
    const loadInBackground = (): void => {
      load().catch((thrown: unknown) => this.#ports.onLoadFailed(thrown));
    };

    try {
      if (isEarly) {
        loadInBackground();
        return await this.#joinEarly(signal);
      }

      const logged = mayReadLog(this.#options) ? await this.#readLog(signal) : null;
      if (logged) {
        loadInBackground();
        await this.#joinBehindLog(signal);
        this.#ports.progress.onJoined();
        return logged;
      }

      const loaded = load();
      const joined = this.#options.localFirst
        ? this.#joinLocalFirst(deadline)
        : this.#joinRing(signal);
      // Other devices would never find a peer that lacks the client of the signaling server.
      const [copy] = await Promise.all([joined, unlessAborted(loaded, signal)]);
      this.#ports.progress.onJoined();
      return copy;
    } catch (error) {
      this.#ports.markLeft();
      const session = this.#ports.session();
      const timeout = timeoutError(session, deadline.timeoutMs, error);
      // A session that fails to start ends by itself. But a page that was frozen meanwhile has begun another one.
      await session?.end();
      throw deadline.isOver ? timeout : explainFallback(error, this.#options);
    }
  }

  /** Joins as a returning peer does: it keeps its id, needs no signaling server, and never gives up. */
  async #joinEarly(signal: AbortSignal): Promise<void> {
    this.#ports.markJoined();
    this.#ports.keepJoining();
    // `ready` ends the wait if the start fails, or if the store has no lock and is therefore never claimed.
    await unlessAborted(Promise.race([this.#claimed.reached, this.#ports.ready()]), signal);
  }

  /** Reads the vault's log before the first session. A verified log shows that the network exists, with this secret. */
  #readLog(signal: AbortSignal): Promise<FirstCopy | null> {
    const onProgress = (share: number): void =>
      this.#ports.progress.onDownload(share, { isJoining: true });
    const unwanted = AbortSignal.any([signal, this.#ports.left]);
    return unlessAborted(this.#ports.tab.readLog({ signal: unwanted, onProgress }), signal);
  }

  /** Joins as a new device does, but resolves as soon as the peer has its id. */
  async #joinBehindLog(signal: AbortSignal): Promise<void> {
    const joined = this.#joinRing(signal);
    await Promise.race([this.#claimed.reached, joined]);
    this.#goOnJoining(joined);
  }

  /**
   * Joins as a new device does, but a log that the session has verified ends the wait. Without such a log, this resolves
   * when the peer is on a ring.
   */
  async #joinLocalFirst(deadline: JoinDeadline): Promise<FirstCopy | void> {
    const { signal } = deadline;
    const verified = new Deferred<FirstCopy>();
    let download: Promise<unknown> | undefined;
    this.#onFirstCopy = arriving => {
      download = arriving.then(copy => {
        if (copy) verified.reach(copy); // Null if the download has failed.
      });
    };

    const joined = this.#joinRing(signal);
    // The peer may be on a ring before a large log has arrived. It still waits for the log, because the page would
    // otherwise download its rows a second time.
    const joinedAndDownloaded = joined.then(async () => {
      await unlessAborted(Promise.resolve(download), signal).catch((error: unknown) => {
        // The deadline only ends this wait, because the peer has joined. The caller's signal still rejects.
        if (!deadline.isOver) throw error;
      });
    });
    const copy = await Promise.race([verified.reached, joinedAndDownloaded]);
    this.#onFirstCopy = undefined;
    this.#goOnJoining(joined);
    return copy;
  }

  /** Resolves when the peer is on a ring, in the first session or in one that has replaced it. */
  async #joinRing(signal: AbortSignal): Promise<void> {
    try {
      // The page may have been frozen while it read the log. It then begins a session when it runs again.
      if (this.#ports.generation() > 0) await unlessAborted(this.#ports.ready(), signal);
      else await this.#ports.beginSession(signal);
    } catch (error) {
      // In the first generation, the session has failed by itself. In a later one it was ended, for example because
      // the page was frozen. `ready` then tells the outcome: the next session, or the error that has ended the peer.
      if (this.#ports.generation() === 0) throw error;
      await unlessAborted(this.#ports.ready(), signal);
    }
  }

  /**
   * `join` resolves now, so a failure of the first session can no longer reject it. The peer then tries
   * again as a returning one. In a later generation, a restart or a pause has already taken over.
   */
  #goOnJoining(joined: Promise<void>): void {
    this.#ports.checkNotLeft();
    this.#ports.markJoined();
    joined.catch(() => {
      if (this.#ports.generation() === 0) {
        this.#ports.restart('its first attempt to join has failed');
      }
    });
  }
}

/**
 * Begins to load the code that the first join needs first. That is usually the client of the signaling server. A new
 * device that shows the rows of a vault's log needs the log's reader first, and leaves the line to that.
 */
export function beginLoading(platform: Platform, options: CheckedOptions): Load {
  let loading: Promise<void> | undefined;
  const load: Load = () => (loading ??= platform.load(options));

  const readsFirst = mayReadLog(options) && platform.loadReader?.(options);
  if (!readsFirst) load().catch(() => {}); // `FirstJoin.run` handles the failure, unless the tab is never opened.
  return load;
}

/** Whether a new device first tries to read the vault's log without a session. */
function mayReadLog({ localFirst, vault }: CheckedOptions): boolean {
  return localFirst && vault;
}

/**
 * At the deadline, `cause` only says that the session was aborted. The application needs to know what it has waited for.
 * Tabs of another release have their own code, because a person must close or reload them.
 */
function timeoutError(session: Session | null, timeoutMs: number, cause: unknown): TabringError {
  const reasons = [session?.refusal?.message, session?.failedContacts].filter(Boolean);
  const unopened = session?.driver?.peer.links.unopened ?? [];
  if (unopened.length > 0) {
    reasons.push(`no direct or relayed link opened to ${unopened.join(', ')}`);
  }

  const obstacles = reasons.length > 0 ? `: ${reasons.join('; ')}` : '';
  const code = session?.refusal?.code === 'other-release' ? 'other-release' : 'timeout';
  return new TabringError(code, `could not join the ring within ${timeoutMs} ms${obstacles}`, {
    cause,
  });
}
