import { lacksSecret } from '../api/arguments.ts';
import { tellObstacle } from '../api/lifecycle/obstacles.ts';
import { checkLabel } from '../api/lifecycle/roles.ts';
import { partsOfRings } from '../api/tabring.ts';
import { Tabring, TabringError, type JoinOptions } from '../index.ts';
import {
  forgottenError,
  markJoinOfComponents,
  watchLogouts,
  type JoinWish,
} from '../runtime/store/logouts.ts';
import { codeOf, isFinal, type ViewError } from './errors.ts';
import { logoutOf } from './logout.ts';
import { isPassing, retryLater } from './retry-later.ts';
import { afterWrites, unsentOf, writesOf } from './writes.ts';

/* The life cycle of the rings that components hold: `<tab-ring>`, and `useRing` of React and Vue. */

export { lacksSecret };
export { logoutCount, type JoinWish } from '../runtime/store/logouts.ts';

// At once, because the logout may come before the page's first component.
watchLogouts();

/** The result of `useRing`. */
export interface RingState {
  /** The ring; null until the tab has joined, and after the ring has ended. */
  readonly ring: Tabring | null;
  /** Why the tab could not join, or why the ring has ended; null otherwise. It stays while a join that may succeed later is repeated. */
  readonly error: ViewError | null;
  /** Why the join has to wait, as `onObstacle` gets it: for example `data-away`. Missing unless it waits. */
  readonly obstacle?: TabringError;
}

export const JOINING: RingState = { ring: null, error: null };

/**
 * Delay before the ring is closed: a component that is mounted again, by StrictMode, by another route or after an edit,
 * finds the same ring.
 */
const CLOSE_AFTER_MS = 1_000;

const CALLBACKS = ['onObstacle', 'onProgress', 'onMerge', 'onLineageConflict'] as const;

type Join = (options: JoinOptions) => Promise<Tabring>;

/** Kept on `globalThis`, because hot reload replaces modules. */
const REGISTRY = Symbol.for('tabring/memberships');
const END_LISTENERS = Symbol.for('tabring/memberships/ends');
const shared = globalThis as {
  [REGISTRY]?: Map<string, Membership>;
  [END_LISTENERS]?: Set<(key: string) => void>;
};
export const memberships = (shared[REGISTRY] ??= new Map<string, Membership>());

/** Each is called with the key of a membership whose ring has ended, or is about to be closed. */
export const endListeners = (shared[END_LISTENERS] ??= new Set<(key: string) => void>());

const identities = new WeakMap<object, number>();

/** Stands for an object that cannot be compared by content. */
export function identityOf(object: object): number {
  const identity = identities.get(object) ?? Math.random();
  identities.set(object, identity);
  return identity;
}

/** Equal for options that share a ring. An invalid label or callback counts, so that `join` reports it. */
export function keyOf(options: JoinOptions): string {
  const { store, label } = options;
  const compared: Record<string, unknown> = { ...options, signal: undefined };
  if (typeof store === 'object' && store !== null) compared['store'] = identityOf(store);
  if (lacksSecret(options)) compared['secret'] = null; // It must not share the ring of the open network.
  if (isLabel(label)) delete compared['label'];
  for (const name of CALLBACKS) if (typeof options[name] === 'function') delete compared[name];
  return JSON.stringify(compared, (_name, value: unknown) => {
    if (typeof value === 'function') return true;
    if (value instanceof Uint8Array) return [...value];
    if (typeof value !== 'object' || value === null || Array.isArray(value)) return value;
    return Object.fromEntries(Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1)));
  });
}

/** Equal for options whose rings use the same stores and the same outbox. */
function placeOf({ network, secret }: JoinOptions): string {
  return keyOf({ network, secret });
}

function isLabel(label: JoinOptions['label']): boolean {
  try {
    checkLabel(label);
    return true;
  } catch {
    return false;
  }
}

/** Adds a component to the membership with this key, which joins if it has no ring. */
export function enter(
  key: string,
  options: JoinOptions,
  listener: () => void,
  { wish, join = given => Tabring.join(given) }: { readonly wish: JoinWish; readonly join?: Join },
): Membership {
  for (const [its, other] of memberships) {
    // After a change of options, the new ring needs the store that the former one still has.
    const isObsolete = its === key ? other.isOver : other.place === placeOf(options);
    if (isObsolete && !other.isUsed) other.close();
  }
  const membership = memberships.get(key) ?? new Membership(key, options, join);
  memberships.set(key, membership);
  membership.add(listener, options, wish);
  return membership;
}

/** One ring, from its first component until shortly after its last, or until it has sent its outbox. Each component is known by its listener. */
export class Membership {
  state: RingState = JOINING;
  /** The problem that has ended the ring; null while it runs, and if the page has ended it. */
  fatal: TabringError | null = null;
  readonly #key: string;
  readonly #join: Join;
  /** The latest options of each component. */
  readonly #components = new Map<() => void, JoinOptions>();
  readonly #wishes = new WeakMap<() => void, JoinWish>();
  #options: JoinOptions;
  /** The ring, also after its end, until the next join begins. */
  #ring: Tabring | null = null;
  #joining: AbortController | null = null;
  #stops: (() => void)[] = [];
  #timer: ReturnType<typeof setTimeout> | undefined;
  #failureCount = 0;
  #cancelRetry = (): void => {};

  constructor(key: string, options: JoinOptions, join: Join) {
    this.#key = key;
    this.#options = options;
    this.#join = join;
  }

  get place(): string {
    return placeOf(this.#options);
  }

  get isUsed(): boolean {
    return this.#components.size > 0;
  }

  /** Whether the ring has ended, or only waits for its last writes. */
  get isOver(): boolean {
    const ring = this.#ring;
    return !!ring && (ring.status === 'left' || !!partsOfRings.get(ring)?.supervisor.isEnding);
  }

  /** Whether the ring has ended. */
  get hasLeft(): boolean {
    return this.#ring?.status === 'left';
  }

  add(listener: () => void, options: JoinOptions, wish: JoinWish): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    this.#components.set(listener, options);
    this.#wishes.set(listener, wish);
    this.update(listener, options);
    // A failed join is repeated, for all components that wait for it. So is one that may be refused now.
    const mayBeRefused = isFinal(this.fatal) || this.fatal?.code === 'forgotten';
    if ((this.#ring && !mayBeRefused) || this.#joining) return;
    this.#ring = null;
    this.fatal = null;
    this.state = JOINING;
    void this.#begin();
  }

  /** Takes the label and callbacks of a component's latest rendering. Other components supply those that it lacks. */
  update(listener: () => void, options: JoinOptions): void {
    if (!this.#components.has(listener)) return;
    this.#components.set(listener, options);
    const entries = [...this.#components.values()].flatMap(each => Object.entries(each));
    const given = entries.filter(([name, value]) => value !== undefined && name !== 'signal');
    this.#options = { ...options, ...Object.fromEntries(given) };
    this.#applyLabel();
  }

  /** Removes a component. The ring is closed when its writes have paused and its edits are sent, unless another component comes before. */
  remove(listener: () => void): void {
    if (this.#components.delete(listener)) this.postponeClose();
  }

  /** Starts the delay of a ring without components anew. A component that has drawn the ring calls this before it is added. */
  postponeClose(): void {
    if (this.isUsed) return;
    clearTimeout(this.#timer);
    const closeIfUnused = (): void => {
      if (this.#timer === timer) this.close();
    };
    const timer = setTimeout(
      () => afterWrites(this.state.ring ?? undefined, closeIfUnused),
      CLOSE_AFTER_MS,
    );
    this.#timer = timer;
  }

  /** The only component turns to other options. The ring is closed at once, unless it has edits that no other ring will send. */
  giveWay(listener: () => void, next: JoinOptions | null): void {
    const hasEdits = unsentOf(writesOf(this.state.ring ?? undefined));
    if (hasEdits && (!next || placeOf(next) !== this.place)) this.remove(listener);
    else this.close();
  }

  /** Closes the ring, or cancels the join, without a delay. */
  close(): void {
    this.#cancelRetry();
    clearTimeout(this.#timer);
    this.#timer = undefined;
    memberships.delete(this.#key);
    this.#components.clear();
    this.#joining?.abort();
    for (const stop of this.#stops) stop();
    if (this.state.ring) this.#announceEnd();
    void this.state.ring?.close();
  }

  async #begin(): Promise<void> {
    this.#cancelRetry();
    this.#joining = new AbortController();
    const { signal: closed } = this.#joining;
    const state = await this.#attempt(closed).then(
      ring => ({ ring, error: null }),
      (error: unknown) => ({
        ring: null,
        // Only a logout ends a peer that is still joining.
        error: codeOf(error) === 'left' ? forgottenError() : (error as ViewError),
      }),
    );
    this.#joining = null;
    if (closed.aborted) return state.ring?.close(); // It may have joined before the abort took effect.
    if (isPassing(state.error)) {
      this.#cancelRetry = retryLater(this.#failureCount++, () => void this.#begin());
    }
    if (state.error && this.state.error?.message === state.error.message) return; // The components show it.
    this.state = state;
    this.#ring = state.ring;
    if (state.ring) this.#watch(state.ring);
    this.#applyLabel();
    this.#tell();
  }

  /** Joins with callbacks that call those of the latest rendering. */
  async #attempt(closed: AbortSignal): Promise<Tabring> {
    type Callbacks = Record<string, ((...values: unknown[]) => unknown) | undefined>;
    const latest = (): Callbacks => this.#options as unknown as Callbacks;
    const given = Object.keys(latest()).filter(name => typeof latest()[name] === 'function');
    const names = [...given, ...CALLBACKS.filter(name => !latest()[name])];
    const callbacks = names.map(name => [
      name,
      (...values: unknown[]) => latest()[name]?.(...values),
    ]);
    const signal = this.#options.signal ? AbortSignal.any([this.#options.signal, closed]) : closed;
    const wishes = (): JoinWish[] =>
      [...this.#components.keys()].flatMap(listener => this.#wishes.get(listener) ?? []);
    markJoinOfComponents(signal, wishes);
    const joinOptions: JoinOptions = { ...this.#options, ...Object.fromEntries(callbacks), signal };

    // An invalid callback is passed on, so that `join` reports it.
    if (!names.includes('onObstacle')) return this.#join(joinOptions);
    return this.#join({ ...joinOptions, onObstacle: obstacle => this.#onObstacle(obstacle) });
  }

  #onObstacle(obstacle: TabringError): void {
    // The error of the last attempt stays during the next one. The exception is the wait for data, which has no end.
    if (!this.state.error || obstacle.code === 'data-away') {
      this.state = { ...JOINING, obstacle };
      this.#tell();
    }
    tellObstacle(obstacle, this.#options.onObstacle);
  }

  #watch(ring: Tabring): void {
    let cause: TabringError | null = null;
    this.#stops = [
      ring.on('problem', ({ error }) => {
        // A problem that ends the ring is reported in the same task as the end; other problems do not end it.
        cause = error;
        void Promise.resolve().then(() => (cause = null));
      }),
      ring.on('statuschange', ({ status }) => {
        if (status !== 'left') return;
        for (const stop of this.#stops) stop();
        this.fatal = logoutOf(ring) ?? cause;
        const error = this.fatal ?? new TabringError('left', 'the peer has left the ring');
        this.state = { ring: null, error };
        this.#announceEnd();
        this.#tell();
      }),
    ];
  }

  #applyLabel(): void {
    const parts = this.state.ring && partsOfRings.get(this.state.ring);
    parts?.tab.setLabel(checkLabel(this.#options.label));
  }

  #announceEnd(): void {
    for (const listener of endListeners) listener(this.#key);
  }

  #tell(): void {
    for (const listener of this.#components.keys()) listener();
  }
}
