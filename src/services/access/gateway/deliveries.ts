import type { User } from '../protocol/levels.ts';
import { Rounds } from '../rounds.ts';
import type { Caller, Services } from './services.ts';

/** A subscription, as its deliveries use it. */
export interface Member {
  /** Whether the client waits for the frame `moment` before it applies an update. */
  readonly needsMoment: boolean;
  /** Whether the client has not been sent the first rows of its scope yet. */
  readonly isStarting: boolean;
  /** Whether the next update may wait for `Caller.pace`. */
  readonly isPaced: boolean;
  /** Takes what has changed; null if nothing has. The result sends it, if the confirmed user may have it. */
  draft(): ((user: User) => Promise<void>) | null;
}

/** Sends the updates of some subscriptions of a link, all as of one moment, after the user is confirmed. */
export class Deliveries {
  readonly members = new Set<Member>();
  readonly #caller: Caller;
  readonly #services: Services;
  readonly #rounds = new Rounds(() => this.#deliver());
  #isSending = false;

  constructor(caller: Caller, services: Services) {
    this.#caller = caller;
    this.#services = services;
  }

  /** Whether a further update may have to wait for many rows. */
  get isBusy(): boolean {
    return this.#isSending || [...this.members].some(({ isStarting }) => isStarting);
  }

  /** Resolves after a delivery that begins after this call. */
  next(): Promise<void> {
    return this.#rounds.next();
  }

  async #deliver(): Promise<void> {
    const caller = this.#caller;
    try {
      // Changes that arrive meanwhile join this update.
      if ([...this.members].some(({ isPaced }) => isPaced)) await caller.pace();
      const members = [...this.members];
      const drafts = members.flatMap(member => member.draft() ?? []);
      if (drafts.length === 0) return;
      const user = await caller.confirm();
      this.#isSending = true;
      for (const send of drafts) await send(user);
      if (members.some(({ needsMoment }) => needsMoment)) {
        caller.send({ type: 'moment', isBehind: false });
      }
    } catch (error) {
      if (!caller.signal.aborted) this.#services.reporter.reportError(error);
    } finally {
      this.#isSending = false;
    }
  }
}

const ofCopies = new WeakMap<Caller, Deliveries>();

/** The offline copies of a link share their deliveries, because one commit may change several of them. */
export function copyDeliveries(caller: Caller, services: Services): Deliveries {
  const deliveries = ofCopies.get(caller) ?? new Deliveries(caller, services);
  ofCopies.set(caller, deliveries);
  return deliveries;
}
