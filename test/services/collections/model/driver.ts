import { checkConflicts, checkReady } from './reports.ts';
import { endOf, Judge, show, type End } from './judge.ts';
import { deleteAll, importRows, insertAll, inverse, replay } from './model-bulk.ts';
import { merged, newRow, outcomesOf, resultOf, select } from './model.ts';
import type { Outcome, Rows, Terms } from './model.ts';
import type { Call } from './deployment.ts';
import { A_DATE, INFINITY, QUERY_FIELDS } from './program.ts';
import type { Bulk, Program, Read, Release, Row, RowWrite, Step, Style, Write } from './program.ts';
import { Difference, Tabs } from './tabs.ts';
import { User } from './user.ts';

/** Enough for two runs. */
const BALLAST_COUNT = 300;

type StepOf<Type> = Step & { readonly type: Type };
type Export = { blob: Blob; isCsv: boolean; release: Release; rows: readonly Row[] };

const isRead = (call: { readonly type: string }): call is Read =>
  /^(get|all|count|pages|localRows|sql|search|export)$/.test(call.type);
const idOf = (write: RowWrite) => ('row' in write ? write.row.id : write.id);

/**
 * Runs the steps of a program on simulated tabs and on the model, and throws a `Difference` when they disagree.
 *
 * The model must know the order of the commits. So a tab's writes are committed before another tab goes on, and an
 * outbox is sent when its tab reconnects. Only a `race` leaves the order open. Within one tab nothing waits.
 */
export class Driver {
  readonly tabs: Tabs;
  readonly judge: Judge;
  readonly #program: Program;
  readonly #users: readonly User[];
  #user: User;
  #export: Export | null = null;
  #callCount = 0;

  constructor(program: Program) {
    this.#program = program;
    this.tabs = new Tabs(program);
    this.judge = new Judge(program, this.tabs);
    const host = new User(this.tabs.host, this.tabs, this.judge);
    const others = this.tabs.all.slice(1).map(tab => new User(tab, this.tabs, this.judge, host));
    this.#users = [host, ...others];
    this.#user = host;
  }

  async begin(): Promise<void> {
    await this.tabs.open();
    for (const tab of this.tabs.all) this.judge.behind.add(tab);
    if (!this.#program.hasBallast) return;
    const rows = Array.from({ length: BALLAST_COUNT }, (_, at) => ({ id: `b${at}` }));
    await this.tabs.host.page.bulk({ type: 'insertAll', rows });
    const terms = this.judge.deployment.termsOf(0);
    this.judge.rows = new Map(
      rows.map(row => [row.id, { row: newRow(row, terms), origins: [''] }]),
    );
  }

  /** Brings all tabs to rest, and compares the rows, all indexes, the reports and the views. */
  async end(): Promise<void> {
    for (const tab of this.#users.keys()) await this.step({ type: 'reconnect', tab });
    await this.#complete();
    await this.judge.audit();
    for (const by of QUERY_FIELDS) {
      const query = { by, room: 'hall' };
      if (this.tabs.host.page.hasIndexFor(query)) await this.#read({ type: 'all', query });
    }
    await this.step({ type: 'rest' });
    const { hasBegun, isUniqueInDoubt } = this.judge.deployment;
    const excuses = [hasBegun && 'outdated', isUniqueInDoubt && 'duplicate'];
    const error = this.tabs.errors.find(one => !excuses.includes((one as End).code ?? ''));
    if (error) throw new Difference(`onError got ${(error as End).code}`, show(error));
  }

  async step(given: Step): Promise<void> {
    const user = this.#users[(given.tab ?? -1) % this.#users.length] ?? this.#user;
    if (user !== this.#user) await this.#user.settle();
    this.#user = user;
    if (user.tab.isOffline) await user.catchUp();
    const step = this.#withKnownFields(given, user);
    if (isRead(step)) return this.#read(step, step.style);
    switch (step.type) {
      case 'insertAll':
      case 'import':
      case 'deleteAll':
        return this.#bulk(step, step.style);
      case 'restore':
        return this.#restore(step.replace);
      case 'undo':
      case 'redo':
        return this.#undo(step.type);
      case 'burst':
        return this.#burst(step.writes, step.style);
      case 'race':
        return this.#race(step);
      case 'interrupt':
        return this.#interrupt(step);
      case 'merge':
        return this.#merge(step.rows);
      case 'observe':
        if (!user.tab.device || user.tab.page.hasIndexFor(step.view.query)) user.observe(step.view);
        return;
      case 'wait':
        return this.tabs.sim.sleep(step.ms);
      case 'cancel':
        return user.cancel(step.at ?? 0);
      case 'ready':
      case 'rest':
      case 'retry':
      case 'disconnect':
      case 'reconnect':
      case 'reload':
      case 'upgrade':
        await user.settle();
        return this.#event(step);
      default:
        return this.#write(step, step.style);
    }
  }

  async #event(step: Step): Promise<void> {
    const [user, { tab }] = [this.#user, this.#user];
    if (step.type === 'retry') return user.retry(step.at ?? 0);
    if (step.type === 'rest') {
      for (const one of this.#users) await one.checkViews();
    } else if (step.type === 'ready') {
      if (!tab.device && !tab.isCut) await checkReady(this.judge, tab);
    } else if (step.type === 'disconnect') {
      if (tab.isCut || tab === this.tabs.host) return;
      user.disconnect();
      const isNoticed = () => tab.outbox.state.status === 'offline';
      if (step.isNoticed && tab.isOffline)
        await this.tabs.until('the outbox is offline', isNoticed);
    } else if (step.type === 'reconnect') {
      if (!tab.isCut) return;
      await this.tabs.mend(tab);
      await user.send();
    } else await user.reload(step.type === 'upgrade' ? 1 : user.release);
    this.judge.count(step.type);
  }

  /** A page passes only the fields that it declares. */
  #withKnownFields<T>(value: T, { release }: User): T {
    const { hasColor } = this.judge.deployment.termsOf(release);
    const text = JSON.stringify(value, (key, part: unknown) =>
      key !== 'color' || hasColor ? part : undefined,
    );
    return JSON.parse(text) as T;
  }

  /** The form in which this tab can make the write. */
  #fitted(write: Write, { tab }: User): Write {
    const needsAction = tab.isCut && (tab.mode === 'peer' || write.type === 'increment');
    if (!('operations' in write))
      return needsAction ? { type: 'action', operations: [write] } : write;
    if (tab.device || tab.isCut) return { ...write, type: 'action', isUndoable: false };
    return write.isUndoable && !tab.isOffline ? { ...write, type: 'transaction' } : write;
  }

  #excused(call: Call, { release }: User, rows = this.judge.rows): Outcome[] {
    return this.judge.deployment.excuses(call, release, rows).map(code => ({ rows, code }));
  }

  /** A write that has been called: its permitted outcomes on any rows, and how it ends. */
  #call(user: User, write: Write, style?: Style) {
    const edit = user.editOf(write);
    const isQueued = user.queues(write);
    const local = isQueued ? user.localOutcomes(edit) : [];
    const { release } = user;
    const called = user.start(write, style);
    let isLate = false;
    const permitted = (rows: Rows): Outcome[] => {
      if (user.tab.device && write.type === 'increment') return [{ rows, code: 'unsupported' }];
      // An outbox keeps what only a newer page can send.
      const excuses = isLate ? [] : this.judge.deployment.excuses(write, release, rows);
      const early = isLate || 'operations' in write ? [] : local.flatMap(({ code }) => code ?? []);
      return [
        ...user.outcomes(rows, edit),
        ...[...excuses, ...early].map(code => ({ rows, code })),
      ];
    };
    const end = async (mustWait: boolean): Promise<End> => {
      const own = await user.finish(called);
      // A call that waits for its commit rejects, and the outbox lists it too.
      if (own.code && !isQueued && (user.tab.device || write.type === 'action'))
        await user.dismiss(own);
      if (!isQueued || own.code) return own;
      const isCurrent = !this.judge.deployment.hasBegun && !mustWait;
      if (!('operations' in write) && isCurrent)
        this.judge.check(`local ${write.type}`, user.tab, local, own);
      if (!mustWait && isFinal()) return own;
      isLate = true;
      const late = await user.sent();
      if (late.code && (write as { isUndoable?: boolean }).isUndoable && !local[0]!.code)
        user.record(local[0]!.changes!);
      return late.code ? late : {};
    };
    /** Whether the commit is sure to do what the local rows show. */
    const isFinal = (): boolean =>
      !this.judge.deployment.isBehind(release) &&
      user
        .outcomes(edit.saw, edit)
        .every(({ code, changes }) => !code && changes?.length === local[0]?.changes?.length);
    return { called, permitted, end, isFinal };
  }

  async #write(given: Write, style?: Style): Promise<void> {
    const user = this.#user;
    const write = this.#fitted(given, user);
    if (user.tab.isCut) return void (await user.save(write, style));
    if (write.type === 'transaction') await user.settle();
    const call = this.#call(user, write, style);
    await this.#decide(write, call.permitted, await call.end(false));
  }

  async #decide(write: Write, permitted: (rows: Rows) => Outcome[], end: End): Promise<void> {
    const user = this.#user;
    const found = this.judge.check(write.type, user.tab, permitted(this.judge.rows), end);
    if (found.length > 1) await user.settle();
    const outcome = await this.judge.adopt(found, user.tab);
    if (!outcome.code) user.onCommit(write, outcome);
  }

  /** Only an outbox orders the writes of different rows. */
  async #burst(given: readonly RowWrite[], style?: Style): Promise<void> {
    const user = this.#user;
    const isOrdered = (write: RowWrite) =>
      user.tab.mode === 'peer' ? idOf(write) === idOf(given[0]!) : write.type !== 'increment';
    const writes = given.filter(isOrdered);
    if (user.tab.isCut || this.judge.deployment.hasBegun) {
      for (const write of writes) await this.#write(write, style);
      return;
    }
    const initial = this.judge.rows;
    const calls = [];
    for (const write of writes) {
      const call = this.#call(user, write, style);
      calls.push({ write, call });
      this.judge.rows = call.permitted(this.judge.rows)[0]!.rows;
      // Later writes would see local rows that are about to be taken back.
      if (user.queues(write) && !call.isFinal()) break;
    }
    this.judge.rows = initial;
    for (const { write, call } of calls)
      await this.#decide(write, call.permitted, await call.end(false));
    this.judge.count('burst');
  }

  /** The two calls must end as if one of them had been made first. */
  async #race({ write, other, style }: StepOf<'race'>): Promise<void> {
    const first = this.#user;
    const second = this.#users[(this.#users.indexOf(first) + 1) % this.#users.length]!;
    const isApart =
      first.tab.isCut || second.tab.isCut || (isRead(other) && !this.#canRead(second, other));
    // An old page may have to be replaced, and its gateway with it.
    if (isApart || [first, second].some(({ release }) => this.judge.deployment.isBehind(release))) {
      return this.#write(write, style);
    }
    await first.settle();
    if (second.tab.isOffline || (isRead(other) && !second.tab.device)) await second.catchUp();
    const begin = (user: User, given: Write | Read) => {
      const call = this.#withKnownFields(given, user);
      if (isRead(call)) {
        const ended = this.tabs.sim
          .sleep(this.tabs.sim.random.below(100))
          .then(() => this.#startRead(user, call));
        return { user, permitted: (rows: Rows) => this.#readOutcomes(user, call, rows), ended };
      }
      const { permitted, end } = this.#call(user, this.#fitted(call, user), style);
      return { user, permitted, ended: end(true) };
    };
    const calls = [begin(first, write), begin(second, other)];
    const ends = await Promise.all(calls.map(({ ended }) => ended));
    const after = (rows: Rows, at: number): Outcome[] =>
      this.judge.matching(calls[at]!.user.tab, calls[at]!.permitted(rows), ends[at]!);
    const found = [0, 1].flatMap(at =>
      after(this.judge.rows, at).flatMap(({ rows }) => after(rows, 1 - at)),
    );
    if (found.length === 0) throw new Difference('no order explains a race', show(ends));
    await this.judge.adopt(found, null);
    this.judge.count('race');
  }

  async #interrupt({ write: given, by, ms = 0, style }: StepOf<'interrupt'>): Promise<void> {
    const [user, { tab }] = [this.#user, this.#user];
    const write = this.#fitted(given, user);
    if (tab.isCut || !user.queues(write)) return this.#write(given, style);
    await user.settle();
    if (!(await user.save(write, style))) return;
    await this.tabs.sim.sleep(ms);
    if (by === 'cancel') await user.cancel(0);
    else if (by === 'crash') await user.reload(user.release, { crashes: true });
    else {
      this.tabs.cut(tab);
      await this.tabs.sim.sleep(3_000);
      await this.tabs.mend(tab);
    }
    await user.send();
    this.judge.count(`interrupt by ${by}`);
  }

  #canRead({ tab }: User, read: Read): boolean {
    if (tab.isCut && !tab.isOffline) return false;
    if ('query' in read) return !tab.device || tab.page.hasIndexFor(read.query);
    return read.type === 'get' || tab.mode !== 'client';
  }

  #readOutcomes(user: User, read: Read, rows: Rows): Outcome[] {
    const value = resultOf(rows, read, this.judge.deployment.termsOf(1));
    return [{ rows, value }, ...this.#excused(read, user, rows)];
  }

  #startRead({ tab }: User, read: Read, style?: Style): Promise<End> {
    return endOf(async () => {
      if (read.type !== 'export') return tab.page.read(read, style);
      const text = await this.tabs.sim.external((await tab.page.export()).text());
      const lines = text.split('\n').filter(line => line !== '');
      return lines.map(line => (JSON.parse(line) as Row).id);
    });
  }

  async #read(read: Read, style?: Style): Promise<void> {
    const [user, { tab }] = [this.#user, this.#user];
    if (!this.#canRead(user, read)) return;
    if (/localRows|sql|search|export/.test(read.type)) await user.catchUp();
    const end = await this.tabs.inTime(this.#startRead(user, read, style), () => read.type);
    this.judge.check(read.type, tab, this.#readOutcomes(user, read, user.rows()), end);
    if (read.type !== 'export' || end.code || this.judge.deployment.isBehind(user.release)) return;
    const { isCsv = false } = read;
    const rows = select(user.rows(), { by: 'id' }, {});
    this.#export = { blob: await tab.page.export(isCsv), isCsv, release: user.release, rows };
  }

  /** A call of a peer that needs the ring. */
  async #direct(
    call: Call,
    start: () => Promise<unknown>,
    outcomesOf: (terms: Terms) => Outcome[],
  ) {
    const [user, { tab }] = [this.#user, this.#user];
    const { deployment, rows } = this.judge;
    const { release } = user;
    let end = await user.finish(endOf(start));
    if (call.type === 'undo' && !end.code) end = await user.sent();
    const permitted = tab.device
      ? [{ rows, code: 'unsupported' }]
      : [
          ...deployment.variantsOf(release).flatMap(outcomesOf),
          ...this.#excused(call, { release } as User),
        ];
    return this.judge.adopt(this.judge.check(call.type, tab, permitted, end), tab);
  }

  /** A refusal of a file gets the number of the row that it names. */
  async #import(call: Promise<number>, headerCount = 0): Promise<number> {
    return call.catch((error: Error & { line?: number }) => {
      if (typeof error.line !== 'number') throw error;
      throw Object.assign(new Error(error.message), { code: `row ${error.line - headerCount}` });
    });
  }

  async #bulk(given: Bulk, style?: Style): Promise<void> {
    const [{ tab, release }, { rows, deployment }] = [this.#user, this.judge];
    if (tab.isCut) return;
    if (given.type === 'deleteAll') {
      const { query = { by: 'id' } } = given;
      // Among many rows a refusal leaves an unknown part deleted.
      if (this.judge.hasManyRows || (tab.device && !tab.page.hasIndexFor(query))) return;
      await this.#direct(
        given,
        () => tab.page.bulk(given, style),
        terms => deleteAll(rows, query, terms),
      );
      return;
    }
    if (given.rows.length === 0) return;
    const origin = `call ${++this.#callCount}`;
    if (given.type === 'insertAll') {
      const excuses = deployment.excuses(given, release, rows);
      const outcomes = (terms: Terms) => insertAll(rows, { ...given, origin }, terms, excuses);
      await this.#direct(given, () => tab.page.bulk(given, style), outcomes);
      return;
    }
    const isJson = ([, value]: [string, unknown]) => value !== A_DATE && value !== INFINITY;
    const call = {
      ...given,
      rows: given.rows.map(row => Object.fromEntries(Object.entries(row).filter(isJson)) as Row),
    };
    const outcomes = (terms: Terms) => importRows(rows, { ...call, origin }, terms);
    if (!tab.device) await this.#direct(call, () => this.#import(tab.page.bulk(call)), outcomes);
  }

  async #restore(replace = false): Promise<void> {
    const [{ tab, release }, file] = [this.#user, this.#export];
    if (!file?.rows.length || file.release > release || tab.isCut || tab.device) return;
    if (!replace) await this.#bulk({ type: 'deleteAll' });
    const isOlder = file.release < release && this.#program.schema.renamed;
    const start = () =>
      this.#import(
        tab.page.import({ blob: file.blob, ...(isOlder && { version: 0 }) }, replace),
        Number(file.isCsv),
      );
    const own = this.#withKnownFields(
      file.rows.map(({ color }) => ({ color })),
      { release: file.release } as User,
    );
    const rows = file.rows.map(({ color: _color, ...row }, at) => ({ ...row, ...own[at] }) as Row);
    const batch = { rows, replace, isStored: true, origin: `call ${++this.#callCount}` };
    await this.#direct({ type: 'import', rows }, start, terms =>
      importRows(this.judge.rows, batch, terms),
    );
    this.judge.count('restore');
  }

  async #undo(type: 'undo' | 'redo'): Promise<void> {
    const [user, { tab }] = [this.#user, this.#user];
    const [from, to] = type === 'undo' ? [user.done, user.undone] : [user.undone, user.done];
    const { undo } = tab.page;
    if (!undo || tab.isCut) return;
    await user.settle();
    const [step, { rows }] = [from.at(-1), this.judge];
    let isMoved = false;
    const start = async (): Promise<boolean> => (isMoved = await undo[type]());
    if (!step) {
      this.judge.check(type, tab, [{ rows, value: false }], await endOf(start));
      return;
    }
    const changes = type === 'undo' ? inverse(step.changes) : step.changes;
    const { code } = await this.#direct({ type: 'undo' }, start, terms =>
      replay(rows, changes, terms),
    );
    if (isMoved) to.push(step);
    if (isMoved || !['outdated', 'index-building'].includes(code ?? '')) from.pop();
  }

  /** Lets the host finish a deployment that has begun. */
  async #complete(): Promise<void> {
    await this.step({ type: 'wait', ms: 0, tab: 0 });
    if (this.judge.deployment.hasBegun && this.#user.release === 0) await this.#user.reload(1);
    await checkReady(this.judge, this.tabs.host);
  }

  async #merge(given: readonly Row[]): Promise<void> {
    await this.#complete();
    const { judge, tabs } = this;
    if (judge.deployment.isUniqueInDoubt) return;
    const terms = judge.deployment.termsOf(this.#user.release);
    let rows: Rows = new Map();
    const hasStayed = await tabs.merge(async stranger => {
      for (const row of this.#withKnownFields(given, this.#user)) {
        const write = { type: 'put', row } as const;
        const permitted = outcomesOf(rows, write, terms, `call ${++this.#callCount}`);
        const end = await endOf(() => stranger.write(write));
        rows = judge.check('put', tabs.host, permitted, end)[0]!.rows;
      }
    });
    const before = judge.rows;
    const result = hasStayed ? merged(before, rows, terms) : merged(rows, before, terms);
    await judge.adopt([result], null);
    await checkConflicts(judge, tabs, { losers: result.losers, before });
    await judge.audit();
    judge.count('merge');
  }
}
