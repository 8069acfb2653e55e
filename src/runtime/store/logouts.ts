import { TabringError } from '../../core/kernel/errors.ts';
import { openPageChannel } from '../page-channel.ts';
import { postStoredNotice, watchStoredNotices } from '../stored-notice.ts';

/*
 * The logouts that have happened while this page was open. A hook or an element joins whenever it is mounted, and the
 * page still has the secret. So without this record, a change of the route would download the forgotten data again.
 *
 * | `Tabring.forget` was called | A component may join                                  |
 * | --------------------------- | ----------------------------------------------------- |
 * | in another page             | if the application asks for that with `retry`         |
 * | in this page                | also if it has got its options after the call's end   |
 *
 * In the second case the application knows of the logout, so new options are a new login. `Tabring.join` always joins,
 * and clears the record. The record is only in memory, because a logout must leave no trace on disk.
 */

const CHANNEL_NAME = 'tabring/logouts';

interface Logout {
  /** The count of logouts that includes this one. */
  readonly count: number;
  /** Whether this page has called `forget`, and the call has ended. */
  readonly isOwn: boolean;
}

/** A component's wish to be on a ring. */
export interface JoinWish {
  /** `logoutCount()` when the component got its options. */
  readonly logoutCount: number;
  /** Whether the application has called `retry`. */
  readonly isExplicit?: boolean;
}

interface Registry {
  count: number;
  /** By the stored name of the network. */
  readonly logouts: Map<string, Logout>;
  /** By the signal of a join that components have begun. */
  readonly wishes: WeakMap<AbortSignal, () => readonly JoinWish[]>;
  channel: BroadcastChannel | null;
}

const REGISTRY = Symbol.for('tabring/logouts');

/** Kept on `globalThis`, because hot reload replaces modules, and a page may contain the library twice. */
function registry(): Registry {
  const shared = globalThis as { [REGISTRY]?: Registry };
  shared[REGISTRY] ??= { count: 0, logouts: new Map(), wishes: new WeakMap(), channel: null };
  return shared[REGISTRY];
}

export function logoutCount(): number {
  return registry().count;
}

export function noteLogout(network: string, { isOwn = false } = {}): void {
  const page = registry();
  page.count += 1;
  page.logouts.set(network, { count: page.count, isOwn });
}

/** From now on, this page also hears of logouts from networks on which it has no ring. */
export function watchLogouts(): void {
  const page = registry();
  if (page.channel || typeof document === 'undefined') return;

  // A notice is the logout's time, a space, and the network. It comes by two ways, and a new login may lie between them.
  const heard = new Set<string>();
  const hear = (notice: unknown): void => {
    if (typeof notice !== 'string' || heard.has(notice)) return;
    heard.add(notice);
    noteLogout(notice.slice(notice.indexOf(' ') + 1));
  };

  page.channel = openPageChannel(CHANNEL_NAME);
  if (!page.channel) return;

  page.channel.addEventListener('message', ({ data }: MessageEvent<unknown>) => hear(data));
  watchStoredNotices(CHANNEL_NAME, hear);
  // Node has a `document` in tests with jsdom, and an open channel would keep its process alive.
  (page.channel as { unref?(): void }).unref?.();
}

/** Notes the beginning of a logout in all pages of this browser. */
export function announceLogout(network: string): void {
  noteLogout(network);
  const notice = `${Date.now()} ${network}`;

  // A channel does not get its own messages, so this page does not take the logout for another page's.
  const watched = registry().channel;
  const channel = watched ?? openPageChannel(CHANNEL_NAME);
  channel?.postMessage(notice);
  if (!watched) channel?.close();

  postStoredNotice(CHANNEL_NAME, notice);
}

/** Marks the join with this signal as one that components have begun. */
export function markJoinOfComponents(signal: AbortSignal, wishes: () => readonly JoinWish[]): void {
  registry().wishes.set(signal, wishes);
}

/** Throws `forgotten` if a logout forbids the join with this signal. Otherwise the page has logged in again. */
export function admitJoin(network: string, signal: AbortSignal | undefined): void {
  const { logouts, wishes } = registry();
  const logout = logouts.get(network);
  if (!logout) return;

  const isAllowed = (wish: JoinWish): boolean =>
    wish.logoutCount >= logout.count && (logout.isOwn || wish.isExplicit === true);
  const ofComponents = signal && wishes.get(signal)?.();
  // A failed join is also repeated shortly after its last component has gone.
  if (ofComponents?.length === 0) throw forgottenError();
  if (ofComponents && !ofComponents.every(isAllowed)) throw forgottenError();

  logouts.delete(network);
}

export function forgottenError(): TabringError {
  return new TabringError(
    'forgotten',
    "Tabring.forget has removed this browser's data of the network: load the page again to join",
  );
}
