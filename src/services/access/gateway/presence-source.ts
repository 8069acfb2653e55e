import type { Group, Tabring, Value } from '../../../index.ts';
import type { Reporter } from '../../../kit/listeners.ts';
import { isTransient } from '../../collections/remote/gateway-side.ts';
import { Rounds } from '../rounds.ts';
import { Source } from './source.ts';

const REFRESH_MS = 5_000;
const SILENCE_MS = 3 * REFRESH_MS;
const CALL = { timeoutMs: 4_000 };
/** A publication has at most 64 KiB. */
const ENTRIES_AT_ONCE = 48;

export type PresenceEntry = {
  readonly user: string | null;
  readonly state: Value;
  readonly pointer: Value;
};

/** What gateways tell each other. A gateway that is new in the group asks the others to repeat their entries. */
type Word = {
  readonly isNew: boolean;
  readonly entries: readonly (readonly [string, PresenceEntry | null])[];
};

/** The clients of all gateways that are present under one name. */
export class PresenceSource extends Source {
  readonly #ring: Tabring;
  readonly #group: Group;
  readonly #reporter: Reporter;
  /** The entries of this gateway's clients, each with the subscription that has set it. */
  readonly #own = new Map<string, { readonly owner: object; readonly entry: PresenceEntry }>();
  readonly #heardMs = new Map<string, number>();
  readonly #untold = new Set<string>();
  readonly #publications = new Rounds(() => this.#publish());
  readonly #unlisten: () => void;
  #cancelRound = (): void => {};
  #isNew = true;

  constructor(ring: Tabring, name: string, reporter: Reporter) {
    super();
    this.#ring = ring;
    this.#reporter = reporter;
    this.#group = ring.group(`tabring/access/${name}`);
    this.#unlisten = this.#group.on('message', ({ payload }) => this.#onWord(payload as Word));
    this.#round();
  }

  async sync(): Promise<void> {}

  /** Null removes the entry, unless a later link of the same client has replaced it. */
  set(owner: object, member: string, entry: PresenceEntry | null): void {
    if (entry) this.#own.set(member, { owner, entry });
    else if (this.#own.get(member)?.owner === owner) this.#own.delete(member);
    else return;
    this.change([[member, entry ?? undefined]]);
    this.#tell([member]);
  }

  stop(): void {
    this.#unlisten();
    this.#cancelRound();
  }

  #round(): void {
    const { environment } = this.#ring;
    const silent = [...this.#heardMs].filter(([, atMs]) => environment.now() - atMs > SILENCE_MS);
    this.#onWord({ isNew: true, entries: silent.map(([member]) => [member, null]) });
    this.#cancelRound = environment.after(REFRESH_MS, () => this.#round());
  }

  #onWord({ isNew, entries }: Word): void {
    for (const [member, entry] of entries) {
      if (entry) this.#heardMs.set(member, this.#ring.environment.now());
      else this.#heardMs.delete(member);
    }
    const others = entries.filter(([member]) => !this.#own.has(member));
    this.change(others.map(([member, entry]) => [member, entry ?? undefined]));
    if (isNew) this.#tell(this.#own.keys());
  }

  #tell(members: Iterable<string>): void {
    for (const member of members) this.#untold.add(member);
    void this.#publications.next();
  }

  async #publish(): Promise<void> {
    const entries = Array.from(
      this.#untold,
      member => [member, this.#own.get(member)?.entry ?? null] as const,
    );
    this.#untold.clear();
    try {
      if (this.#isNew) await this.#group.join(CALL);
      while (this.#isNew || entries.length > 0) {
        await this.#group.publish(
          { isNew: this.#isNew, entries: entries.splice(0, ENTRIES_AT_ONCE) } satisfies Word,
          CALL,
        );
        this.#isNew = false;
      }
    } catch (error) {
      // The next round repeats the entries, and the others forget those that are not repeated.
      if (!isTransient(error)) this.#reporter.reportError(error);
    }
  }
}
