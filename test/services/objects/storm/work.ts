import { inspect } from 'node:util';
import { TabringError } from '../../../../src/index.ts';
import {
  ObjectsError,
  type Ref,
  type Remote,
  type Space,
} from '../../../../src/services/objects/index.ts';
import type { Simulation } from '../../../../src/simulation/index.ts';
import type { Random } from '../../../../src/simulation/world/random.ts';
import { OPENING_BALANCE, type Account, type AccountState, type Bank } from './bank.ts';
import { checkHistory, type Operation } from './history.ts';

export const ACCOUNTS: readonly Ref<Account>[] = [
  { type: 'stationary', name: 'ann' },
  { type: 'stationary', name: 'bob' },
  { type: 'mobile', name: 'cem' },
];

/** Errors after which a call must not have taken effect. */
const UNAPPLIED = new Set<unknown>(['unreachable', 'no-host', 'not-run', 'timeout']);

export type Page = { readonly number: number; readonly space: Space; readonly bank: Bank };

/** What the pages of a storm do, and what must hold for it. */
export class Work {
  readonly counts = {
    applied: 0,
    observed: 0,
    unapplied: 0,
    unknown: 0,
    settled: 0,
    audits: 0,
    posts: 0,
    deadLetters: 0,
    epochs: 0,
  };
  readonly #sim: Simulation;
  readonly #random: Random;
  readonly #report: (text: string) => void;
  readonly #operations: Operation[] = [];
  /** The account and the name of the last call with an id. */
  #repeatable: { readonly ref: Ref<Account>; readonly name: string } | null = null;
  #nameCount = 0;

  constructor(sim: Simulation, report: (text: string) => void) {
    this.#sim = sim;
    this.#random = sim.random.fork();
    this.#report = report;
  }

  /** A few unawaited calls to one account, or one other operation. */
  async act(page: Page): Promise<unknown> {
    const [random, { space }] = [this.#random, page];
    const [ref, other] = random.sample(ACCOUNTS, 2) as [Ref<Account>, Ref<Account>];
    const chance = random.next();
    if (chance < 0.05) return this.#unlessFailed(space.move(ref, space.ring.id));
    if (chance < 0.12) return this.#unlessFailed(this.#audit(space));
    if (chance < 0.2) {
      const name = `in-${this.#nameCount++}`;
      const transfer = () =>
        space.ring.transaction(tx => space.in(tx, ref).transfer(name, other, 3));
      return this.#record({ name, ref, session: name }, transfer);
    }
    if (chance < 0.3) return this.#callWithId(space, ref);
    const account = space.with(ref, {
      timeoutMs: random.pick([1_000, 4_000, 30_000, 30_000, 30_000, 30_000]),
    });
    const calls = Array.from({ length: 1 + random.below(3) }, () => {
      const name = `call-${this.#nameCount++}`;
      return this.#record({ name, ref, session: `page ${page.number}` }, () =>
        this.#call(account, name, other),
      );
    });
    return Promise.all(calls);
  }

  #call(
    account: Remote<Account>,
    name: string,
    other: Ref<Account>,
  ): Promise<number | AccountState> {
    const random = this.#random;
    const amount = 1 + random.below(9);
    return random.pick<() => Promise<number | AccountState>>([
      () => account.note(name),
      () => account.look(),
      () => account.refuse(name),
      () => account.transfer(name, other, amount),
      () => account.send(name, other, amount),
      () => account.send(name, other, amount),
      () => account.hold(name, amount, random.below(1_500)),
      () => account.save(name, amount, random.next() < 0.3),
    ])();
  }

  /** The last id is not used again. Call this before a day passes, after which an object forgets an id. */
  forgetId(): void {
    this.#repeatable = null;
  }

  /** Every id is used twice, as a rule by two pages. */
  #callWithId(space: Space, fresh: Ref<Account>): Promise<void> {
    const { ref, name } = this.#repeatable ?? { ref: fresh, name: `id-${this.#nameCount++}` };
    this.#repeatable = this.#repeatable ? null : { ref, name };
    return this.#record({ name, ref, session: name }, () =>
      space.with(ref, { id: name }).note(name),
    );
  }

  async #record(
    { name, ref, session }: { name: string; ref: Ref; session: string },
    call: () => Promise<number | AccountState>,
  ): Promise<void> {
    const twin = this.#operations.find(other => other.name === name);
    const times = { startMs: twin?.startMs ?? this.#sim.nowMs, endMs: Infinity };
    const operation: Operation = {
      name,
      account: ref.name,
      session,
      ...times,
      outcome: 'open',
      position: 0,
    };
    this.#operations.push(operation);
    let [result] = await Promise.allSettled([call()]);
    const { reason } = result as { reason?: unknown };
    if (reason instanceof ObjectsError && reason.settled) {
      this.counts.unknown += 1;
      const settlement = await reason.settled;
      if (settlement.status === 'unknown') return;
      this.counts.settled += 1;
      if (settlement.status === 'cancelled') return this.#end(operation, 'unapplied', 0);
      result = settlement as typeof result;
    }
    if (result.status === 'rejected') return this.#onError(operation, result.reason as Error);
    if (typeof result.value === 'number') this.#end(operation, 'applied', result.value);
    else this.#end(operation, 'observed', result.value.journal.length);
  }

  #onError(operation: Operation, error: Error & { code?: unknown }): void {
    if (error.code === 'refused') return this.#end(operation, 'observed', Number(error.message));
    if (error instanceof ObjectsError && UNAPPLIED.has(error.code)) {
      return this.#end(operation, 'unapplied', 0);
    }
    const isOfTransaction = operation.name.startsWith('in-') && error instanceof TabringError;
    if (!isOfTransaction) this.#report(`${operation.name}: ${inspect(error)}`);
  }

  #end(
    operation: Operation,
    outcome: Exclude<Operation['outcome'], 'open'>,
    position: number,
  ): void {
    this.counts[outcome] += 1;
    // The other call with the same id may take effect.
    if (outcome === 'unapplied' && operation.name.startsWith('id-')) return;
    Object.assign(operation, { outcome, position, endMs: this.#sim.nowMs });
  }

  async #unlessFailed(work: Promise<unknown>): Promise<void> {
    try {
      await work;
    } catch (error) {
      const isExpected =
        error instanceof TabringError ||
        (error instanceof ObjectsError && UNAPPLIED.has(error.code));
      if (!isExpected) this.#report(inspect(error));
    }
  }

  /** Reads all accounts in one transaction: the money must add up at every moment. */
  async #audit(space: Space): Promise<AccountState[]> {
    const states = await space.ring.transaction(tx =>
      Promise.all(ACCOUNTS.map(ref => space.in(tx, ref).look())),
    );
    const total = sum(
      states,
      ({ balance, held, underWay, saved }) => balance + held + underWay + saved,
    );
    if (total !== ACCOUNTS.length * OPENING_BALANCE) this.#report(`the money adds up to ${total}`);
    this.counts.audits += 1;
    return states;
  }

  /** Whether all posts and alarms have run. */
  async isAtRest({ space }: Page): Promise<boolean> {
    const found = await Promise.all(ACCOUNTS.map(ref => space.inspect(ref)));
    return found.every(({ backlog, alarmMs }) => backlog === 0 && alarmMs === null);
  }

  async checkEnd({ space, bank }: Page): Promise<void> {
    const states = await this.#audit(space);
    const letters = (
      await Promise.all(bank.classes.map(Class => space.deadLetters(Class).list()))
    ).flat();
    for (const [i, state] of states.entries()) {
      const ref = ACCOUNTS[i]!;
      const operations = this.#operations.filter(({ account }) => account === ref.name);
      for (const text of [...state.flaws, ...checkHistory(operations, state)]) {
        this.#report(`${ref.name}: ${text}`);
      }
      this.counts.posts += sum(Object.values(state.received), number => number);
      this.counts.epochs += (await space.inspect(ref)).epoch;
    }
    this.counts.deadLetters = letters.length;
    for (const letter of letters) this.#report(`a dead letter: ${inspect(letter)}`);
    const rows = await bank.savings.where({}).all();
    const missing = {
      underWay: sum(states, state => state.underWay),
      held: sum(states, state => state.held),
      saved: sum(states, state => state.saved) - sum(rows, row => row.amount),
    };
    if (Object.values(missing).some(amount => amount !== 0)) {
      this.#report(`money is missing: ${inspect(missing)}`);
    }
  }
}

function sum<T>(items: readonly T[], amountOf: (item: T) => number): number {
  return items.reduce((total, item) => total + amountOf(item), 0);
}
