/*
 * The steps that write single rows, or run transactions and actions.
 */

import { isDeepStrictEqual } from 'node:util';
import type { Attempt } from './history.ts';
import { allRowsOf, show, type End } from './judge.ts';
import { visible } from './model-access.ts';
import type { Edit } from './model-edits.ts';
import { isItem, type Outcome, type Rows } from './model.ts';
import type { Page } from './page.ts';
import {
  isRead,
  type Read,
  type RowWrite,
  type StepOf,
  type Style,
  type Write,
} from './program.ts';
import { canRead, readOutcomes, startRead } from './reads.ts';
import { Difference } from './tabs.ts';
import type { User } from './user.ts';

const idOf = (write: RowWrite) => ('row' in write ? write.row.id : write.id);

/** A write of a connected tab, from its call on. */
class WriteCall {
  readonly attempt: Attempt;
  readonly #user: User;
  readonly #edit: Edit;
  readonly #page: Page;
  /** The committed rows at the call, with those that the tab cannot see. */
  readonly #before: Rows;
  /** What the local rows make of it; null unless the call resolves when it is saved. */
  readonly #local: readonly Outcome[] | null;
  readonly #isAhead: boolean;
  readonly #called: Promise<End>;
  readonly #committed: Promise<unknown> | undefined;
  #isSaved = false;

  constructor(user: User, write: Write, style?: Style) {
    this.#user = user;
    this.#edit = user.editOf(write);
    this.attempt = user.begin(this.#edit);
    this.#page = user.tab.page;
    this.#before = user.judge.rows;
    this.#local = user.queues(write) ? user.localOutcomes(this.#edit) : null;
    this.#isAhead = user.committer < user.release;
    this.#called = user.start(write, style);
    this.#committed = user.committed;
  }

  /** Whether the commit is sure to do what the local rows show. */
  get isFinal(): boolean {
    const [user, edit] = [this.#user, this.#edit];
    const [{ levels }, local] = [user.tab, this.#local![0]!];
    const isAsShown = ({ code, changes, rows }: Outcome): boolean =>
      !code &&
      changes?.length === local.changes?.length &&
      (!levels || isDeepStrictEqual(allRowsOf(visible(rows, levels)), allRowsOf(local.rows)));
    if (this.#isAhead || user.judge.deployment.isBehind(edit.release)) return false;
    return user.outcomes(this.#before, edit).every(isAsShown);
  }

  /** Its permitted outcomes, if it commits on these rows. */
  permitted(rows: Rows): Outcome[] {
    const [user, { write, release }] = [this.#user, this.#edit];
    if (user.tab.device && write.type === 'increment') return [{ rows, code: 'unsupported' }];
    const refusals = [
      ...user.judge.deployment.excuses(write, release, rows),
      ...(this.#isAhead ? ['outdated'] : []),
      ...(this.#local ?? []).flatMap(({ code }) => code ?? []),
    ];
    // An outbox keeps a saved write that only a newer page can send.
    const codes = this.#isSaved ? [] : refusals;
    return [...user.outcomes(rows, this.#edit), ...codes.map(code => ({ rows, code }))];
  }

  /** Waits for the outbox only if the outcome is in doubt: the next call of the tab must see the write without that. */
  async end({ isRacing = false } = {}): Promise<End> {
    const [user, local, { write }] = [this.#user, this.#local, this.#edit];
    const own = await user.finish(this.#called);
    // If a call waits for its commit, the outbox lists its rejection too.
    if (own.code && !local) await user.dismiss(own);
    if (!local || own.code) return own;
    if (!('operations' in write) && !isRacing && !user.judge.deployment.hasBegun) {
      user.judge.check(`local ${write.type}`, user.tab, local, own);
    }
    if (!isRacing && this.isFinal) return own;
    this.#isSaved = true;
    const late = await user.sent();
    if (late.code) this.#record(local[0]!);
    return late;
  }

  async decide(): Promise<void> {
    const [user, { write }] = [this.#user, this.#edit];
    const { judge, tab } = user;
    const end = await this.end();
    const found = judge.check(write.type, tab, this.permitted(judge.rows), end);
    judge.expectResult(this.#committed, found);
    user.decide(this.attempt, judge.rows, found[0]!);
    if (found.length > 1) await user.settle();
    const outcome = await judge.adopt(found, tab);
    // A page that has committed an item has stored its rules.
    const hasItem = outcome.changes?.some(({ id }) => isItem(id)) === true;
    if (!outcome.code && hasItem && user.committer === 1) judge.deployment.isStored = true;
    this.#record(outcome);
  }

  /** The history ends with its page, which may have been replaced so that the write is sent. */
  #record(outcome: Outcome): void {
    if (this.#user.tab.page === this.#page) this.#user.record(this.#edit.write, outcome);
  }
}

/** The form in which this tab can make the write. */
function fitted({ tab }: User, write: Write): Write {
  if (!('operations' in write)) {
    const needsAction = tab.isCut && (tab.mode === 'peer' || write.type === 'increment');
    return needsAction ? { type: 'action', operations: [write] } : write;
  }
  if (tab.device || tab.isCut) return { ...write, type: 'action', isUndoable: false };
  return write.isUndoable && !tab.isOffline ? { ...write, type: 'transaction' } : write;
}

export async function write(user: User, given: Write, style?: Style): Promise<void> {
  const own = fitted(user, given);
  if (own.type === 'transaction') await user.settle(); // The model decides the edits for which it waits.
  await (user.tab.isCut ? user.save(own, style) : new WriteCall(user, own, style).decide());
}

export async function burst(user: User, { writes: given, style }: StepOf<'burst'>): Promise<void> {
  const { judge, tab } = user;
  // Only an outbox orders the writes of different rows.
  const writes = given.filter(one =>
    tab.mode === 'peer' ? idOf(one) === idOf(given[0]!) : one.type !== 'increment',
  );
  if (tab.isCut || judge.deployment.hasBegun) {
    for (const one of writes) await write(user, one, style);
    return;
  }
  const [initial, calls]: [Rows, WriteCall[]] = [judge.rows, []];
  for (const one of writes) {
    const call = new WriteCall(user, one, style);
    calls.push(call);
    judge.rows = call.permitted(judge.rows)[0]!.rows;
    // Later writes would see local rows that are about to be taken back.
    if (user.queues(one) && !call.isFinal) break;
  }
  judge.rows = initial;
  for (const call of calls) await call.decide();
  judge.count('burst');
}

/** The two calls must end as if one of them had been made first. */
export async function race(first: User, second: User, step: StepOf<'race'>): Promise<void> {
  const { judge, tabs } = first;
  const { other, style } = step;
  // An old page may have to be replaced during its call, and its gateway with it.
  const isFit = ({ tab, release }: User) => !tab.isCut && !judge.deployment.isBehind(release);
  if (
    first === second ||
    !isFit(first) ||
    !isFit(second) ||
    (isRead(other) && !canRead(second, other))
  ) {
    return write(first, step.write, style);
  }
  await first.settle();
  if (!isRead(other)) for (const one of second.lives) one.isDue = true;
  if (second.tab.isOffline || (isRead(other) && !second.tab.device)) await second.catchUp();
  const begin = (user: User, call: Write | Read) => {
    if (isRead(call)) {
      const ended = tabs.sim.sleep(step.ms ?? 0).then(() => startRead(user, call));
      const permitted = (rows: Rows) =>
        readOutcomes(user, call, visible(rows, user.tab.levels)).map(one => ({ ...one, rows }));
      return { user, ended, permitted, attempts: [] };
    }
    const plain = 'operations' in call ? { ...call, isUndoable: false } : call;
    const own = new WriteCall(user, fitted(user, user.withKnownFields(plain)), style);
    return {
      user,
      attempts: [own.attempt],
      ended: own.end({ isRacing: true }),
      permitted: (rows: Rows) => own.permitted(rows),
    };
  };
  const calls = [begin(first, step.write), begin(second, other)];
  const ends = await Promise.all(calls.map(({ ended }) => ended));
  const after = (rows: Rows, at: number): Outcome[] =>
    judge.matching(calls[at]!.user.tab, calls[at]!.permitted(rows), ends[at]!);
  const found = [0, 1].flatMap(at =>
    after(judge.rows, at).flatMap(({ rows }) => after(rows, 1 - at)),
  );
  if (found.length === 0) throw new Difference('no order explains a race', show(ends));
  for (const [at, { attempts }] of calls.entries()) {
    for (const { rows } of after(judge.rows, at)) judge.history.add(rows, ...attempts);
  }
  for (const [at, { attempts }] of calls.entries()) {
    for (const one of attempts) judge.history.decide(one, ends[at]!.code !== undefined);
  }
  await judge.adopt(found, null);
  judge.count('race');
}

/** The write must commit once, or not at all if `cancel` has said so. */
export async function interrupt(user: User, step: StepOf<'interrupt'>): Promise<void> {
  const { tab, tabs } = user;
  const { by, ms = 0, style } = step;
  const own = fitted(user, step.write);
  if (tab.isCut || !user.queues(own)) return write(user, step.write, style);
  await user.settle();
  if (!(await user.save(own, style))) return;
  await tabs.sim.sleep(ms);
  if (by === 'cancel') await user.cancel(0);
  else if (by === 'crash') await user.reload(user.release, { crashes: true });
  else {
    tabs.cut(tab);
    await tabs.sim.sleep(3_000);
    await tabs.mend(tab);
  }
  await user.send();
  user.judge.count(`interrupt by ${by}`);
}
