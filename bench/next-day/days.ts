import { isRetryable, type JoinOptions, type Tabring, type Value } from '../../src/index.ts';
import { collection, type Collection } from '../../src/services/collections/index.ts';
import { Random, Simulation } from '../../src/simulation/index.ts';
import { drawDay, drawFirstDay, type Group, type Visit } from './visits.ts';

const NETWORK = { latency: { type: 'uniform', minMs: 20, maxMs: 40 } } as const;
const JOIN = { network: 'group', secret: 'the secret of this group' };

/** A person begins to edit this long after opening the page, and tries again until `PATIENCE_MS` after opening it. */
const EDIT_MS = 10_000;
const PATIENCE_MS = 60_000;
const RETRY_MS = 1_000;
const READ_MS = 10_000;
const NIGHT_MS = 86_400_000;
/** An always-on peer runs its timers all night, which takes too long to simulate. */
const SHORT_NIGHT_MS = 300_000;
/** The time in which the last meeting must bring all edits together. */
const MEETING_MS = 180_000;

type Notes = Collection<Record<string, Value>>;

/** How an application provides for a person who comes alone. */
export interface Choice {
  readonly options?: Partial<JoinOptions>;
  readonly isOffline?: boolean;
  readonly hasAlwaysOnPeer?: boolean;
}

export const CHOICES: Readonly<Record<string, Choice>> = {
  wait: {},
  'work offline': { isOffline: true },
  continue: { options: { onMajorityLoss: 'continue' } },
  'a vault': { options: { vault: true } },
  'an always-on peer': { hasAlwaysOnPeer: true },
};

export interface Outcome {
  /** The visit's `put` has resolved in time. */
  readonly didWrite: boolean;
  /** The visit has written, and has then read every row that was written before it began. */
  readonly isCurrent: boolean;
}

/** One group that uses a page day after day. Each visit adds a row. */
export class Days {
  readonly #group: Group;
  readonly #choice: Choice;
  readonly #sim: Simulation;
  /** Apart from the simulation's, so that all choices get the same visits. */
  readonly #random: Random;
  readonly #rings = new Map<number, Tabring>();
  readonly #writtenIds: string[] = [];

  constructor(group: Group, choice: Choice, seed: number) {
    this.#group = group;
    this.#choice = choice;
    this.#random = new Random(seed);
    this.#sim = new Simulation({
      seed,
      slotCount: 4,
      hasCodec: false,
      epochMs: 1.8e12,
      network: NETWORK,
      alwaysOn: choice.hasAlwaysOnPeer ? [JOIN.network] : [],
    });
  }

  /** The outcomes of all visits on this many days after the first. Rejects if a written row is missing at the end. */
  run(dayCount: number): Promise<Outcome[]> {
    const story = async (): Promise<Outcome[]> => {
      if (this.#choice.hasAlwaysOnPeer) await this.#sim.join({ ...JOIN, role: 'always-on' });
      await this.#runDay(0, drawFirstDay(this.#group, this.#random));
      const outcomes: Outcome[] = [];
      for (let day = 1; day <= dayCount; day++) {
        outcomes.push(...(await this.#runDay(day, drawDay(this.#group, this.#random))));
      }
      await this.#meet();
      return outcomes;
    };
    return this.#sim.drive(story, { withinMs: 2 * (dayCount + 1) * NIGHT_MS });
  }

  async #runDay(day: number, visits: readonly Visit[]): Promise<Outcome[]> {
    const outcomes = await Promise.all(visits.map(visit => this.#visit(day, visit)));
    await this.#sim.sleep(this.#choice.hasAlwaysOnPeer ? SHORT_NIGHT_MS : NIGHT_MS);
    return outcomes;
  }

  async #visit(day: number, { person, arrivalMs, stayMs, end }: Visit): Promise<Outcome> {
    const sim = this.#sim;
    await sim.sleep(arrivalMs);
    const [startMs, earlierIds] = [sim.nowMs, [...this.#writtenIds]];
    const [editing, leaving] = [sim.sleep(EDIT_MS), sim.sleep(stayMs)];
    const { ring, notes } = await this.#open(person);
    await editing;
    const didWrite = await this.#write(notes, `${day}-${person}`, startMs + PATIENCE_MS);
    const isCurrent = didWrite && (await missingIn(notes, earlierIds)).length === 0;
    await leaving;
    sim[end](ring);
    return { didWrite, isCurrent };
  }

  async #open(person: number): Promise<{ ring: Tabring; notes: Notes }> {
    const known = this.#rings.get(person);
    const ring = await (known
      ? this.#sim.reload(known)
      : this.#sim.join({ ...JOIN, ...this.#choice.options }));
    this.#rings.set(person, ring);
    return { ring, notes: collection(ring, 'notes', { offline: this.#choice.isOffline ?? false }) };
  }

  async #write(notes: Notes, id: string, untilMs: number): Promise<boolean> {
    const sim = this.#sim;
    while (sim.nowMs < untilMs) {
      try {
        await notes.put({ id }, { timeoutMs: Math.ceil(untilMs - sim.nowMs) });
        this.#writtenIds.push(id);
        return true;
      } catch (error) {
        if (!isRetryable(error)) throw error;
        await sim.sleep(RETRY_MS);
      }
    }
    return false;
  }

  /** Everybody returns, and must get to see every row that was written. */
  async #meet(): Promise<void> {
    const sim = this.#sim;
    const pages = await Promise.all([...this.#rings.keys()].map(person => this.#open(person)));
    const untilMs = sim.nowMs + MEETING_MS;
    for (;;) {
      await sim.sleep(READ_MS);
      const missing = await Promise.all(
        pages.map(({ notes }) => missingIn(notes, this.#writtenIds)),
      );
      const ids = [...new Set(missing.flat())];
      if (ids.length === 0) return;
      if (sim.nowMs > untilMs) throw new Error(`the last meeting lacks the rows ${ids.join(', ')}`);
    }
  }
}

/** The ids that a query does not return; all if it is not answered. */
async function missingIn(notes: Notes, ids: readonly string[]): Promise<readonly string[]> {
  try {
    const rows = await notes.where({}).all({ timeoutMs: READ_MS });
    return ids.filter(id => !rows.some(row => row['id'] === id));
  } catch (error) {
    if (!isRetryable(error)) throw error;
    return ids;
  }
}
