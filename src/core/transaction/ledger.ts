import { remember, type Change, type PeerId } from '../kernel/machine.ts';
import { parserOf } from '../kernel/schema.ts';
import { textOf, type Outcome, type Plan, type TransactionId } from '../replication/locks/plan.ts';
import { RUNS_MAX, settledOf, type SettledOf } from '../replication/locks/settled.ts';
import { committedUnits, unitId } from '../replication/locks/units.ts';
import type { TransactionRunsOk } from './transaction-message.ts';

/** Prefix of the store keys of the records of settled transactions. */
export const SETTLED_PREFIX = 'settled ';

/**
 * Runs of managers that are remembered. Once so many others were heard of since, no message of a run is on its way any
 * more.
 */
const RUN_COUNT_MAX = 4_096;

/** Settled transactions whose outcome is remembered, for peers that ask for it. */
const OUTCOME_COUNT_MAX = 1_024;

type Run = { floor: number; readonly settled: Set<number> };

/**
 * Which transactions are over everywhere, as told by the peer that settled them: for each run of a manager all below a
 * floor, and some above it. They must never be started again: any further message about them is old.
 */
export class SettledLedger {
  readonly #runs = new Map<string, Run>();
  /** The latest known run of each manager. */
  readonly #latest = new Map<PeerId, number>();
  readonly #dirty = new Set<string>();
  /** Whether each of the last settled transactions was committed; lost at a restart. */
  readonly #outcomes = new Map<string, boolean>();

  constructor(records: readonly SettledOf[] = []) {
    for (const of of records) this.note(of);
    this.#dirty.clear();
  }

  isSettled({ manager, incarnation, counter }: TransactionId): boolean {
    const run = this.#runs.get(nameOf(manager, incarnation));
    return run !== undefined && (counter < run.floor || run.settled.has(counter));
  }

  /** Whether the manager has restarted since: this run of it begins no more transactions. */
  isFormer({ manager, incarnation }: TransactionId): boolean {
    return incarnation < this.latestRun(manager);
  }

  /** 0 if no run of the peer is known. */
  latestRun(peer: PeerId): number {
    return this.#latest.get(peer) ?? 0;
  }

  /** Notes that this run of the manager exists. */
  meet({ manager, incarnation }: Pick<TransactionId, 'manager' | 'incarnation'>): void {
    const latest = this.latestRun(manager);
    remember(this.#latest, manager, Math.max(latest, incarnation), RUN_COUNT_MAX);
  }

  /** Returns true when that was new. */
  note({ manager, incarnation, floor, settled }: SettledOf): boolean {
    this.meet({ manager, incarnation });
    const name = nameOf(manager, incarnation);
    const run = this.#runs.get(name) ?? { floor: 1, settled: new Set<number>() };
    const isNews =
      floor > run.floor || settled.some(one => one >= run.floor && !run.settled.has(one));
    if (!isNews) return false;
    run.floor = Math.max(run.floor, floor);
    for (const one of settled) run.settled.add(one);
    for (const one of run.settled) if (one < run.floor) run.settled.delete(one);
    this.#runs.delete(name); // Keeps the most recently heard runs at the end.
    this.#runs.set(name, run);
    this.#dirty.add(name);
    this.#forgetOldest();
    return true;
  }

  /** With the plan, also notes the outcome of each of its units. */
  noteOutcome(id: TransactionId, outcome: Outcome, plan?: Plan): void {
    if (outcome.isPresumed) return;
    const note = (of: TransactionId, isCommitted: boolean): void =>
      remember(this.#outcomes, textOf(of), isCommitted, OUTCOME_COUNT_MAX);
    if (!outcome.isPartial) note(id, outcome.isCommitted);
    if (plan) committedUnits(plan, outcome).forEach((is, unit) => note(unitId(id, unit), is));
  }

  /** Null when the outcome is not known here, or forgotten. */
  wasCommitted(id: TransactionId): boolean | null {
    return this.#outcomes.get(textOf(id)) ?? null;
  }

  /** One page of the known runs, after the given one. */
  runsAfter(after: string | null): Pick<TransactionRunsOk, 'runs' | 'next'> {
    const names = [...this.#runs.keys()].filter(name => after === null || name > after).sort();
    const told = names.slice(0, RUNS_MAX);
    const runs = told.flatMap(name => {
      const run = this.#runs.get(name);
      return run ? [recordOf(name, run)] : [];
    });
    return { runs, next: names.length > told.length ? (told.at(-1) ?? null) : null };
  }

  /** Keys of its records in the store. */
  get keys(): string[] {
    return [...this.#runs.keys()].map(name => SETTLED_PREFIX + name);
  }

  /** Changes since the last call, to be written together with the deletions that they allow. */
  takeChanges(): Change[] {
    const changes = [...this.#dirty].map((name): Change => {
      const run = this.#runs.get(name);
      const value = run && recordOf(name, run);
      return { table: 'transactions', key: SETTLED_PREFIX + name, value };
    });
    this.#dirty.clear();
    return changes;
  }

  #forgetOldest(): void {
    for (const name of this.#runs.keys()) {
      if (this.#runs.size <= RUN_COUNT_MAX) return;
      this.#runs.delete(name);
      this.#dirty.add(name);
    }
  }
}

/** Says that this one transaction is settled. */
export function onlyOf({ manager, incarnation, counter }: TransactionId): SettledOf {
  return { manager, incarnation, floor: 1, settled: [counter] };
}

function nameOf(manager: PeerId, incarnation: number): string {
  return `${incarnation} ${manager}`;
}

function recordOf(name: string, { floor, settled }: Run): SettledOf {
  const space = name.indexOf(' ');
  return {
    manager: name.slice(space + 1) as PeerId,
    incarnation: Number(name.slice(0, space)),
    floor,
    settled: [...settled],
  };
}

export const parseSettled = parserOf(settledOf);
