import type {
  Group,
  InterceptedMessage,
  PeerId,
  Storable,
  Tabring,
  Value,
} from '../../../index.ts';
import { codeOf, invalid, kindOf } from '../errors.ts';
import { inTurn } from './in-turn.ts';
import { Members, type Member, type Point } from './members.ts';
import { PointerSender, readPointer } from './pointer-sender.ts';

/** How often a tab says that it is still here; less often among many, so that none hears more than five a second. */
const REFRESH_MS = 5_000;
const REFRESH_MS_PER_MEMBER = 200;
/** A tab that has said nothing for so many times that is asked. It may be hidden, and its timers slow. */
const SILENT_ROUNDS = 2.5;
const CALL_MS = 4_000;
const NAME_LENGTH_MAX = 50;

/** What is said in the group. */
type Word = { readonly isHere: boolean; readonly state: Value };

/**
 * Tracks the other tabs that use the same presence name. Each has a small state, such as a user name, and a pointer
 * position. This tab is present while it has a listener. Nothing is stored.
 *
 * Tabs announce arrivals, departures and new states in a group. A tab that is silent or suspected is probed, and
 * removed if it does not answer.
 */
export class Presence<State, Pointer = Point> {
  readonly #ring: Tabring;
  /** Of the group, and of the handler that answers for this tab. */
  readonly #name: string;
  readonly #group: Group;
  readonly #pointer: PointerSender;
  readonly #members: Members<State, Pointer>;
  readonly #asked = new Set<PeerId>();
  readonly #listeners = new Set<() => void>();
  #state: Value;
  #stops: readonly (() => void)[] = [];
  #cancelRound = (): void => {};
  #isToTell = false;

  constructor(ring: Tabring, name: string, state: State & Storable<State>) {
    if (typeof ring?.group !== 'function') {
      throw invalid(`the first argument of Presence must be a ring, got ${kindOf(ring)}`);
    }
    if (typeof name !== 'string' || name === '' || name.length > NAME_LENGTH_MAX) {
      throw invalid(
        `the name of a Presence must be a string of 1 to ${NAME_LENGTH_MAX} characters`,
      );
    }
    this.#ring = ring;
    this.#name = `presence/${name}`;
    this.#group = ring.group(this.#name);
    this.#state = state;
    this.#members = new Members(ring.environment, () => {
      for (const listener of this.#listeners) listener();
    });
    this.#pointer = new PointerSender(ring, this.#name, () => this.#members.peers());
  }

  /** The other tabs that are present. Each change creates a new array. */
  get others(): readonly Member<State, Pointer>[] {
    return this.#members.others;
  }

  /** Publishes a new state. Use `point` for values that change often. */
  set(state: State & Storable<State>): void {
    this.#state = state;
    if (this.#listeners.size > 0) this.#tell();
  }

  /** Publishes the pointer position, at most 25 times a second. Null hides the pointer. */
  point(pointer: (Pointer & Storable<Pointer>) | null): void {
    if (this.#listeners.size > 0) this.#pointer.point(pointer);
  }

  /**
   * Makes this tab present, and calls the listener when `others` changes. Returns an unsubscribe function; the tab
   * leaves with its last listener.
   */
  listen(listener: () => void): () => void {
    if (typeof listener !== 'function') {
      throw invalid(`listener must be a function, got ${kindOf(listener)}`);
    }
    if (this.#listeners.size === 0) this.#enter();
    const own = (): void => listener();
    this.#listeners.add(own);
    return () => {
      if (this.#listeners.delete(own) && this.#listeners.size === 0) this.#leave();
    };
  }

  #enter(): void {
    const ring = this.#ring;
    this.#stops = [
      ring.handle(this.#name, (state, from) => {
        this.#members.hear(from, state);
        return this.#state;
      }),
      ring.intercept({
        message: (message, next) => (this.#takePointer(message) ? undefined : next()),
      }),
      this.#group.on('message', ({ from, payload }) => this.#onWord(from, payload as Word)),
      ring.on('trace', ({ entry: { data } }) => {
        const isLost = data?.type === 'link.down' || data?.type === 'detector.suspect';
        if (isLost && this.#members.has(data.peer)) void this.#ask(data.peer);
      }),
    ];
    this.#tell();
    this.#awaitRound();
  }

  #leave(): void {
    for (const stop of this.#stops) stop();
    this.#cancelRound();
    this.#pointer.stop();
    this.#asked.clear();
    this.#members.clear();
    this.#tell();
  }

  #awaitRound(): void {
    const memberCount = this.#members.others.length;
    const refreshMs = Math.max(REFRESH_MS, memberCount * REFRESH_MS_PER_MEMBER);
    this.#cancelRound = this.#ring.environment.after(refreshMs, () => {
      if (this.#ring.status === 'left') return this.#members.clear();
      this.#tell();
      for (const peer of this.#members.silentFor(SILENT_ROUNDS * refreshMs)) void this.#ask(peer);
      this.#awaitRound();
    });
  }

  /** Says in the group whether this tab is here, and how: as it is when its turn comes. */
  #tell(): void {
    if (this.#isToTell) return;
    this.#isToTell = true;
    inTurn(this.#ring.environment, this.#group, async () => {
      this.#isToTell = false;
      const isHere = this.#listeners.size > 0;
      const word: Word = { isHere, state: isHere ? this.#state : null };
      try {
        if (isHere) await this.#group.join({ timeoutMs: CALL_MS });
        await this.#group.publish(word, { timeoutMs: CALL_MS });
        if (!isHere) await this.#group.leave({ timeoutMs: CALL_MS });
      } catch (error) {
        // Whatever else it was, the next round says it again; and who hears nothing asks.
        if (codeOf(error) === undefined || codeOf(error) === 'invalid-argument') throw error;
      }
    });
  }

  #onWord(from: PeerId, { isHere, state }: Word): void {
    if (!isHere) {
      this.#asked.delete(from);
      return this.#members.forget(from);
    }
    const isNew = !this.#members.has(from);
    this.#members.hear(from, state);
    if (isNew) void this.#ask(from); // Which tells it of this tab.
  }

  /** Exchanges states with another tab, if it is here. */
  async #ask(peer: PeerId): Promise<void> {
    if (this.#asked.has(peer)) return;
    this.#asked.add(peer);
    try {
      const call = { handler: this.#name, timeoutMs: CALL_MS };
      const state = await this.#ring.request(peer, this.#state, call);
      // Else one of the two has said goodbye meanwhile.
      if (this.#asked.has(peer)) this.#members.hear(peer, state);
    } catch (error) {
      // A tab with too much to do is there.
      if (codeOf(error) !== 'busy') this.#members.forget(peer);
    } finally {
      this.#asked.delete(peer);
    }
  }

  /** Whether the message was for this object: then the application does not see it. */
  #takePointer({ direction, kind, peer, payload }: InterceptedMessage): boolean {
    const message = direction === 'in' && kind === 'send' ? readPointer(payload) : null;
    if (message?.presence !== this.#name || peer === undefined) return false;
    this.#members.point(peer, message);
    return true;
  }
}
