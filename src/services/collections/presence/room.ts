import type {
  Environment,
  Group,
  InterceptedMessage,
  PeerId,
  Tabring,
  Value,
} from '../../../index.ts';
import { onLeave } from '../../../kit/closing.ts';
import { codeOf } from '../../../kit/errors.ts';
import { Listeners } from '../../../kit/listeners.ts';
import { SerialQueue } from '../../../kit/serial-queue.ts';
import { isMistake } from '../model/errors.ts';
import { Members } from './members.ts';
import { PointerSender, readPointer } from './pointer-sender.ts';

/** How often a tab says that it is still here; less often among many, so that none hears more than five a second. */
const REFRESH_MS = 5_000;
const REFRESH_MS_PER_MEMBER = 200;
/** A tab that has said nothing for so many times that is asked. It may be hidden, and its timers slow. */
const SILENT_ROUNDS = 2.5;
const CALL_MS = 4_000;

/** What is said in the group. */
type Word = { readonly isHere: boolean; readonly state: Value };

/**
 * A tab's part in one presence name, which all its `Presence` objects share. It is present while it has a listener.
 *
 * Tabs announce arrivals, departures and new states in a group. A tab that is silent or suspected is probed, and
 * removed if it does not answer.
 */
export class Room {
  readonly members: Members;
  readonly #ring: Tabring;
  /** Of the group, and of the handler that answers for this tab. */
  readonly #name: string;
  readonly #group: Group;
  readonly #pointer: PointerSender;
  readonly #asked = new Set<PeerId>();
  readonly #listeners: Listeners;
  /** Publications that do not wait for each other may arrive in any order. */
  readonly #turns = new SerialQueue();
  #state: Value = null;
  /** That of the object which has set the state; it gets the errors. */
  #environment: Environment;
  /** Empty while this tab is not present. */
  #stops: (() => void)[] = [];
  #cancelRound = (): void => {};
  #isToTell = false;

  constructor(ring: Tabring, name: string) {
    this.#ring = ring;
    this.#name = name;
    this.#group = ring.group(name);
    this.#environment = ring.environment;
    this.#listeners = new Listeners(ring.environment);
    this.members = new Members(ring.environment, () => this.#listeners.emit());
    this.#pointer = new PointerSender(ring, name, {
      peers: () => this.members.peers(),
      onError: error => this.#environment.reportError(error),
    });
  }

  set(state: Value, environment: Environment): void {
    this.#state = state;
    this.#environment = environment;
    if (this.#stops.length > 0) this.#tell();
  }

  point(pointer: Value): void {
    if (this.#stops.length > 0) this.#pointer.point(pointer);
  }

  /** The result must be called at most once. */
  listen(listener: () => void): () => void {
    if (this.#listeners.size === 0 && this.#ring.status !== 'left') this.#enter();
    const remove = this.#listeners.add(listener);
    return () => {
      remove();
      if (this.#listeners.size === 0) this.#leave();
    };
  }

  /** Resolves when all announcements so far have been sent, or have failed. */
  announced(): Promise<void> {
    return this.#turns.take(() => {});
  }

  #enter(): void {
    const ring = this.#ring;
    this.#stops = [
      onLeave(ring, () => this.#leave()),
      ring.handle(this.#name, (state, from) => {
        this.members.hear(from, state);
        return this.#state;
      }),
      ring.intercept({
        message: (message, next) => (this.#takePointer(message) ? undefined : next()),
      }),
      this.#group.on('message', ({ from, payload }) => this.#onWord(from, payload as Word)),
      ring.on('trace', ({ entry: { data } }) => {
        const isLost = data?.type === 'link.down' || data?.type === 'detector.suspect';
        if (isLost && this.members.has(data.peer)) void this.#ask(data.peer);
      }),
    ];
    this.#tell();
    this.#awaitRound();
  }

  #leave(): void {
    for (const stop of this.#stops.splice(0)) stop();
    this.#cancelRound();
    this.#pointer.stop();
    this.#asked.clear();
    this.members.clear();
    this.#tell();
  }

  #awaitRound(): void {
    const memberCount = this.members.others.length;
    const refreshMs = Math.max(REFRESH_MS, memberCount * REFRESH_MS_PER_MEMBER);
    this.#cancelRound = this.#ring.environment.after(refreshMs, () => {
      this.#tell();
      for (const peer of this.members.silentFor(SILENT_ROUNDS * refreshMs)) void this.#ask(peer);
      this.#awaitRound();
    });
  }

  /** Says in the group whether this tab is here, and how: as it is when its turn comes. */
  #tell(): void {
    if (this.#isToTell) return;
    this.#isToTell = true;
    void this.#turns.take(async () => {
      this.#isToTell = false;
      const isHere = this.#stops.length > 0;
      const word: Word = { isHere, state: isHere ? this.#state : null };
      try {
        if (isHere) await this.#group.join({ timeoutMs: CALL_MS });
        await this.#group.publish(word, { timeoutMs: CALL_MS, outside: true });
        if (!isHere) await this.#group.leave({ timeoutMs: CALL_MS });
      } catch (error) {
        // Whatever else it was, the next round says it again; and who hears nothing asks.
        if (isMistake(error)) this.#environment.reportError(error);
      }
    });
  }

  #onWord(from: PeerId, { isHere, state }: Word): void {
    if (!isHere) {
      this.#asked.delete(from);
      return this.members.forget(from);
    }
    const isNew = !this.members.has(from);
    this.members.hear(from, state);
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
      if (this.#asked.has(peer)) this.members.hear(peer, state);
    } catch (error) {
      // A tab with too much to do is there.
      if (codeOf(error) !== 'busy') this.members.forget(peer);
    } finally {
      this.#asked.delete(peer);
    }
  }

  /** Whether the message was for this object: then the application does not see it. */
  #takePointer({ direction, kind, peer, payload }: InterceptedMessage): boolean {
    const message = direction === 'in' && kind === 'send' ? readPointer(payload) : null;
    if (message?.presence !== this.#name || peer === undefined) return false;
    this.members.point(peer, message);
    return true;
  }
}
