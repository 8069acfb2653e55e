import { TabringError } from '../../core/kernel/errors.ts';
import type { Clock } from '../clock.ts';
import type { MarkStanding } from '../rendezvous/protocol.ts';
import { deadline, pause, throwIfAborted, withSignals } from '../wait.ts';
import type { ConnectOptions, FirstLink, IntroduceOptions, Introduction } from './bootstrap.ts';
import { hashOfLineage, type OwnMark } from './own-mark.ts';
import type { PageContact } from './page-bootstrap.ts';
import { shortId } from './page-id.ts';
import {
  invalid,
  NotConnected,
  type SignalingAnswer,
  type SignalingRequest,
} from './signaling-answer.ts';

export type AttendanceConfig = {
  /** How long a caller waits while requests fail quickly: a restarting server needs a second. */
  readonly patienceMs: number;
  /** Minimum time between two requests of a page that could not use the first answer. */
  readonly requestTimeoutMs: number;
  /** Pause between attempts to become listed as a member while the websocket is open. */
  readonly registerMs: number;
  /** How long a founder may take to be on its ring: after this it no longer keeps others waiting. */
  readonly foundingMsMax: number;
};

export const ATTENDANCE_CONFIG: AttendanceConfig = {
  patienceMs: 2_000,
  requestTimeoutMs: 200,
  registerMs: 500,
  foundingMsMax: 60_000,
};

/** A page's way to the signaling server: a websocket, by which the server knows that the page is there, and requests. */
export interface ServerLine<L extends FirstLink> {
  /** The id by which the server knows this page. */
  readonly id: string;
  readonly isOpen: boolean;
  /** Resolves when the websocket is open. Rejects with `TabringError` within some five seconds. */
  open(signal: AbortSignal): Promise<void>;
  /** Opens another websocket, because the server does not know this one. */
  reopen(): void;
  /** Rejects with `TabringError` or `NotConnected`. */
  ask(request: SignalingRequest, signal: AbortSignal): Promise<SignalingAnswer>;
  /** Opens a link to another page of the server. Rejects with `TabringError`. */
  connect(page: string, options: ConnectOptions): Promise<L>;
}

export type AttendanceOptions<L extends FirstLink> = {
  readonly line: ServerLine<L>;
  readonly clock: Clock;
  readonly config: AttendanceConfig;
  readonly isAlwaysOn: boolean;
  readonly mark: OwnMark | undefined;
  /** `standing` has changed. Unless it is `none`, the line must reconnect by itself. */
  onStanding(): void;
  /** The server lists this page. */
  onRegistered(): void;
  /** The page has given its lineage up, and must restart. */
  onGivenWay(why: string): void;
  onProblem(error: TabringError): void;
  onTrace(text: string): void;
};

type Standing = 'none' | 'founding' | 'member';

/** Maximum number of failed contacts, and of reached ones, kept, and reported to the server in one request. */
const FAILED_COUNT_MAX = 8;

/** How often a member that cannot give way asks whether the mark still names another lineage. */
const OTHER_LINEAGE_MS = 1_000;

/**
 * All that a page says to the rendezvous of a signaling server, during one session: it asks for members or for the right to
 * found, keeps itself listed, and claims the network's mark. It does no I/O, so the simulator runs it too. `Desk` answers.
 */
export class Attendance<L extends FirstLink> {
  readonly #options: AttendanceOptions<L>;
  readonly #closed = new AbortController();
  readonly #failed = new Set<string>();
  /** The last members that this page has reached. Each registration names them, also for a restarted server. */
  #reached: string[] = [];
  #standing: Standing = 'none';
  /** Ends the activities of the current standing; replaced when that changes. */
  #standingEnd = new AbortController();
  #introducedAtMs = -Infinity;
  /** Requests are sent one at a time, so that the server receives them in order. */
  #lastRequest: Promise<unknown> = Promise.resolve();
  /** Grows with each loss of the websocket, and with each notice of a mark. Either outdates the answers on their way. */
  #newsCount = 0;
  /** Only the latest registration is repeated. */
  #registrationCount = 0;
  #hasReportedRelease = false;

  constructor(options: AttendanceOptions<L>) {
    this.#options = options;
    if (options.mark) options.mark.onWanted = () => void this.#register();
  }

  get standing(): Standing {
    return this.#standing;
  }

  // See `Bootstrap` for these methods.

  async introduce(options: IntroduceOptions): Promise<Introduction<L>> {
    this.#stand('none');
    try {
      const signals = [options.signal, this.#closed.signal];
      return await withSignals(signals, signal => this.#introduce({ ...options, signal }));
    } catch (error) {
      this.#withdraw(); // No other page should wait for one that has given up.
      throw error;
    }
  }

  async findMembers(options: { readonly signal: AbortSignal }): Promise<readonly PageContact<L>[]> {
    const signals = [options.signal, this.#closed.signal];
    const answer = await withSignals(signals, signal => this.#ask({ action: 'find' }, signal));
    if (answer.type !== 'members') throw mismatch();

    return answer.members.filter(id => id !== this.#options.line.id).map(id => this.#contact(id));
  }

  setMember(isMember: boolean): void {
    const standing = isMember ? 'member' : 'none';
    if (this.#closed.signal.aborted || standing === this.#standing) return;

    this.#stand(standing);
    if (isMember) void this.#register();
    else this.#withdraw();
  }

  close(): void {
    if (this.#closed.signal.aborted) return; // The mark may belong to the next session by now.

    this.#stand('none');
    this.#closed.abort();
    this.#options.mark?.onSessionEnded();
  }

  // What the line reports.

  onOpen(): void {
    void this.#register();
  }

  onLost(): void {
    this.#newsCount += 1;
    if (!this.#closed.signal.aborted) this.#options.mark?.onDisconnected();
  }

  /** Another page has made the network's first write, in one of these lineages. */
  onMarked(lineages: readonly string[]): void {
    const { mark } = this.#options;
    if (!mark || this.#closed.signal.aborted) return;

    this.#newsCount += 1;
    if (this.#take(mark.standingIn(lineages)) === 'again') void this.#register();
  }

  /** Opens another websocket if the requests have begun to reach another process. */
  checkRoute(): void {
    this.#askOnce({ action: 'find' }, this.#closed.signal).catch(error => {
      // After any other failure, the next check asks again.
      if (error instanceof NotConnected) this.#options.line.reopen();
    });
  }

  // Newcomers.

  async #introduce({ signal, ...options }: IntroduceOptions): Promise<Introduction<L>> {
    const { clock, isAlwaysOn, mark } = this.#options;
    await this.#pace(signal);

    for (;;) {
      const holdsStore = await options.holdsStore;
      const lineage = await options.unwritten;
      const unwritten = lineage && hashOfLineage(lineage);
      const { isAfresh, dropped } = mark ?? {};
      const claims = { holdsStore, isAlwaysOn, isAfresh, dropped, unwritten };

      const newsCount = this.#newsCount;
      const askedMs = mark?.nowMs ?? 0;
      const answer = await this.#ask({ action: 'introduce', ...claims }, signal);

      if (answer.type === 'void') {
        mark?.giveWay(lineage);
        return { role: 'void' };
      }

      if (answer.type === 'join' || answer.type === 'found') {
        // A server of 0.9.0 names no lineages, as it has no marks.
        const { lineages = [] } = answer;
        if (newsCount === this.#newsCount) mark?.onIntroduced(lineages, askedMs);
        if (answer.type === 'join') {
          return { role: 'joiner', contacts: answer.members.map(id => this.#contact(id)) };
        }

        this.#found(answer.renewMs);
        return { role: 'founder' };
      }

      if (answer.type !== 'wait') throw mismatch();
      const { waitMs, away, isHolderAway, isAlwaysOnAway, isPhoneAway } = answer;

      // A server of 0.9.0 knows only of always-on peers and hidden phones.
      if (away || isAlwaysOnAway || isPhoneAway) {
        return { role: 'waiter', waitMs, away: away ?? null };
      }
      if (isHolderAway) return { role: 'waiter', waitMs };
      await pause(clock, waitMs, signal);
    }
  }

  /** Limits how often a page asks again after the members that it was given turned out to be gone. */
  async #pace(signal: AbortSignal): Promise<void> {
    const { clock, config } = this.#options;
    const nextMs = this.#introducedAtMs + config.requestTimeoutMs;
    if (nextMs > clock.now()) await pause(clock, nextMs - clock.now(), signal);
    this.#introducedAtMs = clock.now();
  }

  /** Keeps telling the server that this page is founding, even a server that has restarted. */
  #found(renewMs: number): void {
    const { clock, config, onTrace } = this.#options;
    this.#stand('founding');

    const renew = async (signal: AbortSignal): Promise<void> => {
      for (;;) {
        await pause(clock, renewMs, signal);
        const answer = await this.#ask({ action: 'renew' }, signal).catch(() => null);
        if (answer === null || answer.type === 'found') continue;
        return onTrace('another tab is also founding the network');
      }
    };

    const late = deadline(clock, config.foundingMsMax);
    void withSignals([this.#standingEnd.signal, late.signal], renew)
      .catch(() => {}) // Aborted: the page is a member now, or has given up.
      .finally(late.stop);
  }

  #contact(id: string): PageContact<L> {
    const connect = async (options: ConnectOptions): Promise<L> => {
      try {
        const link = await this.#options.line.connect(id, options);
        this.#reached = [id, ...this.#reached].slice(0, FAILED_COUNT_MAX);
        return link;
      } catch (error) {
        if (!(error instanceof TabringError)) throw error;

        const isItsFault = error.code === 'unreachable';
        if (isItsFault && this.#failed.size < FAILED_COUNT_MAX) this.#failed.add(id);

        if (!error.code.startsWith('signaling-')) throw error;
        throw new TabringError('unreachable', error.message, { cause: error });
      }
    };
    return { label: `${shortId(id)}, through the signaling server`, page: id, connect };
  }

  // Members.

  /** Gets this page listed, and sends its claim of the mark. Keeps trying while it is a member and connected. */
  async #register(): Promise<void> {
    const { line, clock, config, isAlwaysOn, mark } = this.#options;
    const { signal } = this.#standingEnd;
    const number = ++this.#registrationCount;
    const isDue = (): boolean =>
      number === this.#registrationCount && this.#standing === 'member' && !signal.aborted;

    while (isDue() && line.isOpen) {
      let pauseMs = OTHER_LINEAGE_MS;
      try {
        const newsCount = this.#newsCount;
        const askedMs = mark?.nowMs;
        const claims = { isAlwaysOn, reached: this.#reached, mark: mark?.claim };
        const answer = await this.#askOnce({ action: 'register', ...claims }, signal);
        if (answer.type !== 'registered') throw mismatch();
        if (signal.aborted) return;

        if (answer.isListed) this.#options.onRegistered();
        if (answer.mark === undefined) this.#reportRelease();

        // A grant holds for good. Any other answer holds only until there are news.
        const { mark: standing = 'own' } = answer;
        if (standing !== 'own' && newsCount !== this.#newsCount) continue;
        if (this.#take(standing, askedMs) === 'done') return;
      } catch (error) {
        if (error instanceof NotConnected) return line.reopen();
        mark?.onFailure(error);
        pauseMs = config.registerMs;
      }
      await pause(clock, pauseMs, signal).catch(() => {});
    }
  }

  /** Takes the server's word on the page's lineage. `again`: the page is not listed, and has to go on asking. */
  #take(standing: MarkStanding, askedMs?: number): 'done' | 'again' {
    const { mark, onGivenWay } = this.#options;
    mark?.onStanding(standing, askedMs);
    if (standing !== 'other') return 'done';
    if (!mark?.giveWay()) return 'again';

    onGivenWay('the data of this network is in another lineage');
    return 'done';
  }

  #reportRelease(): void {
    if (this.#hasReportedRelease || !this.#options.mark) return;
    this.#hasReportedRelease = true;

    const text =
      'The signaling server is of release 0.9.0, which lets a new device found a second network while the browsers with the data are away. Upgrade it.';
    this.#options.onProblem(new TabringError('signaling-invalid', text));
  }

  #stand(standing: Standing): void {
    this.#standing = standing;
    this.#options.onStanding();
    this.#standingEnd.abort();
    this.#standingEnd = new AbortController();
  }

  #withdraw(): void {
    if (!this.#options.line.isOpen || this.#closed.signal.aborted) return;

    // Otherwise the server would send newcomers to a page that does not answer. If this request fails, their timeouts
    // end the wait.
    this.#askOnce({ action: 'withdraw' }, this.#closed.signal).catch(() => {});
  }

  // Requests.

  /** Sends a request as soon as the websocket is open, and again if the server did not know the websocket. */
  async #ask(request: SignalingRequest, signal: AbortSignal): Promise<SignalingAnswer> {
    const { line, clock, config } = this.#options;
    const impatientAtMs = clock.now() + config.patienceMs;

    for (;;) {
      await line.open(signal);
      try {
        return await this.#askOnce(request, signal);
      } catch (error) {
        throwIfAborted(signal);
        const isUnknown = error instanceof NotConnected;
        const isLost = error instanceof TabringError && error.code === 'signaling-unreachable';
        if (!isUnknown && !isLost) throw error;
        if (clock.now() > impatientAtMs) throw isUnknown ? lost(error) : error;

        if (isUnknown) line.reopen();
        await pause(clock, config.requestTimeoutMs, signal);
      }
    }
  }

  #askOnce(request: SignalingRequest, signal: AbortSignal): Promise<SignalingAnswer> {
    const answer = this.#lastRequest.then(async () => {
      const failed = [...this.#failed];
      const received = await this.#options.line.ask({ ...request, failed }, signal);
      for (const contact of failed) this.#failed.delete(contact);
      return received;
    });

    this.#lastRequest = answer.catch(() => {}); // The caller gets the error.
    return answer;
  }
}

function mismatch(): TabringError {
  return invalid('its response does not match the request');
}

function lost(cause: unknown): TabringError {
  const text = 'The signaling server does not keep connections: is there more than one behind it?';
  return new TabringError('signaling-unreachable', text, { cause });
}
