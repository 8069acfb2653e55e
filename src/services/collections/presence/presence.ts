import type { Environment, Storable, Tabring, Value } from '../../../index.ts';
import { closing, Resource, type Closing } from '../../../kit/closing.ts';
import { guarded } from '../../../kit/listeners.ts';
import { remoteOf, type Remote } from '../local/remote.ts';
import { checks, CollectionError } from '../model/errors.ts';
import { environmentOf, observeState, type BackgroundOptions } from '../support/environment.ts';
import { perStore, type PartitionStore } from '../support/store.ts';
import type { Members, Member, Point } from './members.ts';
import { Room } from './room.ts';

const NAME_LENGTH_MAX = 50;

type AnyRoom = Pick<Room, 'set' | 'point' | 'listen' | 'announced'> & {
  readonly members: Pick<Members, 'others'>;
};

/** What a client has in place of the ring's topics. */
export interface RemoteRooms extends Remote {
  room(name: string): AnyRoom;
}

const roomOf = /* @__PURE__ */ perStore<AnyRoom>();

/**
 * Tracks the other tabs that use the same presence name. Each has a small state, such as a user name, and a pointer
 * position. This tab is present while one of its objects of that name has an observer. Nothing is stored.
 */
export class Presence<State, Pointer = Point> extends Resource {
  readonly #room: AnyRoom;
  readonly #environment: Environment;
  readonly #stops = new Set<() => void>();
  #state: Value;
  #isClosed = false;

  constructor(
    ring: Tabring | PartitionStore,
    name: string,
    state: State & Storable<State>,
    options: BackgroundOptions = {},
  ) {
    super();
    const remote = remoteOf(ring) as RemoteRooms | undefined;
    if (!remote) checks.ring(ring);
    if (typeof name !== 'string' || name === '' || name.length > NAME_LENGTH_MAX) {
      throw checks.refusal('name', `a string of 1 to ${NAME_LENGTH_MAX} characters`, name);
    }
    this.#environment = environmentOf(ring, options);
    this.#room = roomOf(
      ring,
      name,
      () => remote?.room(name) ?? new Room(ring as Tabring, `presence/${name}`),
    );
    this.#state = state;
  }

  /** The other tabs that are present. Each change creates a new array. */
  get others(): readonly Member<State, Pointer>[] {
    return this.#room.members.others as readonly Member<unknown, unknown>[] as this['others'];
  }

  /** Publishes a new state. Use `point` for values that change often. */
  set(state: State & Storable<State>): void {
    this.#open().set(state, this.#environment);
    this.#state = state;
  }

  /** Publishes the pointer position, at most 25 times a second. Null hides the pointer. */
  point(pointer: (Pointer & Storable<Pointer>) | null): void {
    this.#open().point(pointer);
  }

  /** Makes this tab present, and calls back with `others`: at once, and when they change. Returns an unsubscribe function. */
  observe(observer: (others: readonly Member<State, Pointer>[]) => void): () => void {
    return observeState(this, this.#environment, observer, () => this.others);
  }

  /** Like `observe`, but without the first call and without an argument. */
  listen(listener: () => void): () => void {
    const own = guarded(this.#environment, checks.type('listener', listener, 'function'));
    if (this.#stops.size === 0) this.set(this.#state as State & Storable<State>);
    const stop = this.#room.listen(own);
    this.#stops.add(stop);
    return () => {
      if (this.#stops.delete(stop)) stop();
    };
  }

  /** Removes this object's observers. If the tab has no others, it says goodbye. Later calls throw `aborted`. */
  close(): Closing {
    this.#isClosed = true;
    for (const stop of this.#stops) stop();
    this.#stops.clear();
    return closing(this.#environment, this.#room.announced());
  }

  #open(): AnyRoom {
    if (this.#isClosed) throw new CollectionError('aborted', 'the presence is closed');
    return this.#room;
  }
}
