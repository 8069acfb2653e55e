import { isDeepStrictEqual } from 'node:util';
import type { RejectedAction } from '../../../../src/services/collections/index.ts';
import type { Attempt } from './history.ts';
import { allRowsOf, endOf, isSameFor, show, type End, type Judge } from './judge.ts';
import { LiveJoin } from './lives.ts';
import { roomsFor, underGroups, underQuota, visible } from './model-access.ts';
import {
  commit,
  editOf,
  joined,
  localTerms,
  orphaned,
  upgraded,
  withPending,
  type Edit,
  type Local,
} from './model-edits.ts';
import { nameOf, outcomesOf, select, type Change, type Outcome, type Rows } from './model.ts';
import type { Name, Query, Release, Row, Style, View, Write } from './program.ts';
import { Difference, type Loading, type Tab, type Tabs } from './tabs.ts';

/** News of a commit reach a connected tab within this time, even if they leave its rows looking the same. */
const NEWS_MS = 300;

/** An edit with its id in the real outbox. */
type Saved = {
  readonly id: string;
  readonly edit: Edit;
  readonly attempt: Attempt;
  readonly isCancelled?: 'surely' | 'perhaps';
  /** Of a client without `offline`: how the call ends, or null if its page ends first. */
  readonly call?: Promise<End | null>;
  /** Of an action. */
  readonly committed?: Promise<unknown> | undefined;
  /** Set once it is rejected with `changed`. */
  readonly isConflict?: boolean;
};

/** A step of undo or redo. */
type UndoStep = readonly Change[];

/** One tab together with the model of what it keeps: its copy, its outbox, its views and its history. */
export class User {
  readonly tab: Tab;
  done: UndoStep[] = [];
  undone: UndoStep[] = [];
  readonly tabs: Tabs;
  readonly judge: Judge;
  readonly lives: LiveJoin[] = [];
  /** The committed rows when the tab was disconnected. */
  copy: Rows = new Map();
  /** While a disconnected tab has copies that were not read together: the rows that a join may show in place of an error. */
  unjoined: Rows | null = null;
  /** Of the last write, if that was an action. */
  committed: Promise<unknown> | undefined;
  readonly #host: User;
  readonly #views = new Map<View, readonly Row[] | Error | null>();
  readonly #attempts: Attempt[] = [];
  /** The number of a committed state that all its copies have reached. */
  #copied = 0;
  #pending: Saved[] = [];
  #rejected: Saved[] = [];
  #endPage!: (end: null) => void;
  #pageEnd = new Promise<null>(resolve => (this.#endPage = resolve));

  constructor(tab: Tab, tabs: Tabs, judge: Judge, host?: User) {
    this.tab = tab;
    this.tabs = tabs;
    this.judge = judge;
    this.#host = host ?? this;
  }

  get release(): Release {
    return this.tab.page.release;
  }

  /** The release of the code that commits this tab's writes. */
  get committer(): Release {
    return this.tab.device ? this.#host.release : this.release;
  }

  /** The rows that the tab shows at rest. */
  rows(options: { optimistic?: boolean; copy?: Rows } = {}): Rows {
    return this.#local(options).rows;
  }

  #local({ optimistic = true, copy = this.copy } = {}): Local {
    if (!this.tab.isCut) return { rows: visible(this.judge.rows, this.tab.levels) };
    const shown = this.#pending.filter(({ isCancelled }) => optimistic && !isCancelled);
    const gone = [...this.#rejected, ...this.#pending.filter(({ isCancelled }) => isCancelled)];
    const edits = shown.map(({ edit }) => edit);
    return withPending(copy, edits, this.#terms, {
      rejected: new Set(gone.map(({ edit }) => edit.name)),
    });
  }

  /** Local rows know one owner of each unique value. Once two rows have shared one, they may miss a duplicate. */
  get isVague(): boolean {
    const { tab, release, judge } = this;
    return tab.isOffline && release === 1 && judge.deployment.hadDuplicates;
  }

  /** Whether `rows` says what the tab shows. */
  get isKnown(): boolean {
    return !this.#pending.some(({ edit }) => this.isVague || edit.isVague);
  }

  get #terms() {
    return this.judge.deployment.termsOf(this.release);
  }

  /** A page passes only the fields that it declares. */
  withKnownFields<const T>(value: T): T {
    const isKnown = (key: string): boolean => key !== 'color' || this.#terms.hasColor === true;
    return JSON.parse(
      JSON.stringify(value, (key, part: unknown) => (isKnown(key) ? part : undefined)),
    ) as T;
  }

  /** Whether the call resolves when the write is saved, and not when it is committed. */
  queues(write: Write): boolean {
    return this.tab.isOffline && write.type !== 'increment' && write.type !== 'transaction';
  }

  editOf(write: Write): Edit {
    const name = this.judge.newName();
    const local = this.queues(write) ? this.#local() : null;
    const [saw, edit] = [
      local?.rows,
      editOf({ name, write, release: this.release }, local, this.#terms),
    ];
    const blind = localTerms(this.judge.deployment.blindTermsOf(this.release));
    // An old page's action may be refused by upgraded local rows. It then shows nothing, and is still saved.
    const excuses =
      saw && 'operations' in write ? this.judge.deployment.excuses(write, this.release, saw) : [];
    const isClear =
      !saw ||
      !this.tab.isCut ||
      (!this.isVague &&
        !excuses.includes('outdated') &&
        isDeepStrictEqual(this.localOutcomes(edit), outcomesOf(saw, write, blind, name)));
    const made = this.tab.isCut ? { ...edit, copy: this.copy } : edit;
    return this.isKnown && isClear ? made : { ...made, isVague: true };
  }

  /** What the local rows make of an edit. */
  localOutcomes({ saw, write, name }: Edit): Outcome[] {
    return outcomesOf(saw, write, localTerms(this.#terms), name);
  }

  /** The permitted outcomes of an edit's commit. The page may have been replaced since it was made. */
  outcomes(
    rows: Rows,
    edit: Edit,
    rejected: ReadonlySet<string> = new Set(),
    start?: Rows,
  ): Outcome[] {
    const { deployment } = this.judge;
    const turn = {
      rejected,
      start,
      hasHiddenRows: !!this.tab.levels,
      isUpgraded: deployment.hasBegun,
    };
    const orphan = orphaned(rows, edit, turn);
    if (orphan && !edit.isVague) return [orphan];
    const forms = edit.release < this.committer ? [edit, upgraded(edit, this.#terms)] : [edit];
    // The row write of an old page keeps the new field. An action is the code of its committer.
    const isRowWrite = !('operations' in edit.write);
    const keepsColor = isRowWrite && edit.release === 0;
    const rooms = this.judge.readsAll ? null : roomsFor(edit.write, this.tab.levels);
    const variants = [...new Set([this.committer, edit.release])]
      .flatMap(release => deployment.variantsOf(release))
      .map(terms => (keepsColor ? { ...terms, hasColor: false } : terms))
      .map(terms => ({ ...terms, ...(rooms && { rooms }) }));
    const access = { levels: this.tab.levels, rules: deployment.termsOf(this.committer) };
    const outcomes = underGroups(rows, edit.write, access, own =>
      variants.flatMap(terms => forms.flatMap(form => commit(own, form, terms, turn))),
    ).concat(orphan ?? []);
    return this.tab.device ? underQuota(rows, edit.write, outcomes) : outcomes;
  }

  /** From now on, live functions may show the edit. */
  begin(edit: Edit): Attempt {
    const attempt = { edit, atMs: this.tabs.sim.nowMs };
    this.#attempts.push(attempt);
    return attempt;
  }

  /** Notes how an attempt has ended on the rows `before`. */
  decide(attempt: Attempt, before: Rows, { code, rows: after }: Outcome): void {
    const { history } = this.judge;
    history.decide(attempt, code !== undefined);
    if (this.tab.device && !code) history.noteSent({ attempt, before, after });
  }

  /** Makes the call. */
  start(write: Write, style?: Style): Promise<End> {
    const { page, isOffline } = this.tab;
    this.committed = undefined;
    return endOf(async () => {
      if (!('operations' in write)) return page.write(write, style);
      if (write.type === 'transaction') return page.transaction(write, style);
      const call = page.action(write, this.judge.newName(), style);
      this.committed = call.committed;
      await (write.isUndoable ? page.undo!.action(call) : call.saved);
      if (!isOffline) await call.committed;
    });
  }

  /** Waits for a call. If the outbox keeps its write for a newer page, loads that page, and the result is lost. */
  async finish(call: Promise<End>): Promise<End> {
    const end = await this.#unlessKept(call);
    if (end) return end;
    return this.sent();
  }

  /** Waits until the outbox is empty. Returns the rejection that the model has not heard of, if there is one. */
  async sent(): Promise<End> {
    const [first, second] = await this.#drain();
    if (second) throw new Difference('the outbox has an unexpected rejection', show(second));
    if (!first) return {};
    await this.tab.outbox.dismiss(first.id);
    return { code: first.error.code ?? first.error.name, message: first.error.message };
  }

  /** Removes a rejection that a call has already reported. */
  async dismiss({ code }: End): Promise<void> {
    const [first] = this.#newRejections();
    if (first && first.error.code === code) await this.tab.outbox.dismiss(first.id);
  }

  /** Waits until the tab's writes are committed, as the model has assumed. */
  async settle(): Promise<void> {
    if (this.tab.isCut) return;
    const { code, message } = await this.sent();
    this.judge.history.endSending();
    if (code) throw new Difference(`a write was rejected later with ${code}`, message);
  }

  /** Waits until the tab's local copies have the committed rows. */
  async catchUp(only?: Name): Promise<void> {
    if (this.tab.isCut || !this.judge.behind.delete(this.tab)) return;
    await this.tabs.sim.sleep(NEWS_MS);
    const expected = allRowsOf(this.rows()).filter(({ id }) => (only ?? nameOf(id)) === nameOf(id));
    let got: unknown;
    const isCurrent = async (): Promise<boolean> =>
      isSameFor(this.tab, expected, (got = await this.tab.page.copied(only && [only])));
    if (!only) this.#copied = this.judge.history.last;
    if (await this.tabs.eventually(isCurrent)) return;
    const details = `${this.tab.mode}: ${show(got)}, expected ${show(expected)}`;
    throw new Difference('a local copy stays wrong', details);
  }

  /** A client's gateway gets a new release first, unless `isAlone` is set. */
  async reload(release: Release, options: Loading & { isAlone?: boolean } = {}): Promise<void> {
    if (this.tab.device && this.#host.release < release && !options.isAlone) {
      await this.#host.reload(release);
    }
    this.judge.deployment.hasBegun ||= release === 1;
    this.judge.deployment.note(this.judge.rows);
    await this.tabs.reload(this.tab, release, options);
    this.#endPage(null);
    this.#pageEnd = new Promise(resolve => (this.#endPage = resolve));
    [this.done, this.undone] = [[], []];
    this.judge.behind.add(this.tab);
    if (!options.only) this.openViews();
  }

  openViews(): void {
    for (const view of this.#views.keys()) this.observe(view);
    for (const one of this.lives) this.#open(one);
  }

  #open(join: LiveJoin): void {
    join.open(this.tab.isOffline ? this.#copied : this.judge.history.last);
  }

  async live(query: Query): Promise<void> {
    const join = new LiveJoin(query, this, this.#attempts);
    this.lives.push(join);
    this.#open(join);
    await this.settle();
    await this.checkLives();
  }

  async checkLives(lives = this.lives): Promise<void> {
    const { tab } = this;
    if (lives.length === 0 || (tab.isCut && !tab.isOffline) || !this.isKnown) return;
    await this.tabs.sim.sleep(NEWS_MS);
    const unjoined = tab.isCut ? this.unjoined : null;
    const rows = this.rows({ copy: unjoined ?? this.copy });
    for (const one of lives) await one.checkAtRest(rows, { mayFail: unjoined !== null });
  }

  observe(view: View): void {
    const { page } = this.tab;
    this.#views.set(view, null);
    page.observe(view, state => page === this.tab.page && this.#views.set(view, state));
  }

  async checkViews(): Promise<void> {
    const { tab } = this;
    for (const view of (tab.isCut && !tab.isOffline) || !this.isKnown ? [] : this.#views.keys()) {
      const { query, size = 50, optimistic = tab.isOffline } = view;
      const rows = this.rows({ optimistic });
      const expected = select(rows, query, this.judge.deployment.termsOf(1)).slice(0, size);
      const excuses = this.judge.deployment.excuses({ type: 'all', query }, this.release, rows);
      const isRight = (): boolean => {
        const state = this.#views.get(view) as Row[] | (Error & { code: string });
        if (!(state instanceof Error)) return isSameFor(tab, expected, state);
        return state.code !== 'index-building' && excuses.includes(state.code);
      };
      this.judge.count(tab.levels ? 'view of groups' : 'view');
      if (await this.tabs.eventually(isRight)) continue;
      const details = `${tab.mode}: ${show(this.#views.get(view))}, expected ${show(expected)}`;
      throw new Difference('a view stays wrong', details);
    }
  }

  disconnect(): void {
    [this.copy, this.unjoined] = [this.rows(), null];
    this.tabs.cut(this.tab);
  }

  /** Puts a write into the outbox, and leaves its outcome to `send`. Returns false if it is refused at once. */
  async save(write: Write, style?: Style): Promise<boolean> {
    const { tab } = this;
    const edit = this.editOf(write);
    const local = this.localOutcomes(edit);
    const excuses = this.judge.deployment.excuses(write, this.release, edit.saw);
    const refusals = excuses.map(code => ({ rows: edit.saw, code }));
    const known = new Set(this.#pending.map(({ id }) => id));
    let stop!: () => void;
    const listed = new Promise<string>(resolve => {
      stop = tab.outbox.observe(({ pending }) => {
        for (const { id } of pending) if (!known.has(id)) resolve(id);
      });
    });
    const attempt = this.begin(edit);
    const called = this.start(write, style);
    const { committed } = this;
    const saving = tab.isOffline ? called : Promise.race([called, listed.then(() => null)]);
    const end = await this.tabs.inTime(saving, () => 'saving a write');
    const permitted = 'operations' in write ? [{ rows: edit.saw }] : [...local, ...refusals];
    if (end && !edit.isVague) this.judge.check(`offline ${write.type}`, tab, permitted, end);
    if (!end?.code) {
      const id = await this.tabs.inTime(listed, () => 'listing a write');
      const isWaiting = tab.mode === 'client' && !('operations' in write);
      const call = isWaiting && Promise.race([called, this.#pageEnd]);
      this.#pending.push({ id, edit, attempt, committed, ...(call && { call }) });
    } else this.judge.history.decide(attempt, true);
    if (!end?.code) this.record(write, local[0]!);
    stop();
    return !end?.code;
  }

  /** Cancels a pending edit, counted from the last. */
  async cancel(at: number): Promise<void> {
    const open = this.#pending.filter(({ isCancelled }) => !isCancelled);
    const saved = open.at(-1 - (at % open.length));
    if (!saved) return;
    const withdrawn = new Set([saved.edit.name]);
    for (const { edit, attempt } of open) {
      if (edit.needs.some(name => withdrawn.has(name))) withdrawn.add(edit.name);
      attempt.hasFailed ||= withdrawn.has(edit.name);
    }
    const isSure = ((await this.tab.outbox.cancel(saved.id)) as unknown) !== false;
    this.judge.count(isSure ? 'cancel' : 'late cancel');
    const isCancelled = isSure ? 'surely' : 'perhaps';
    this.#pending = this.#pending.map(one => (one === saved ? { ...one, isCancelled } : one));
  }

  /** Queues a rejected edit again. The edits that need it must follow it, and no others. */
  async retry(at: number): Promise<void> {
    const { outbox } = this.tab;
    const first = this.#rejected[at % this.#rejected.length];
    if (!first) return;
    const attempts = new Map(this.#rejected.map(({ edit }) => [edit, this.begin(edit)]));
    await outbox.retry(first.id);
    const { pending, rejected } = outbox.state;
    const queued = this.#rejected.filter(({ id }) => !rejected.some(one => one.id === id));
    this.#rejected = this.#rejected.filter(one => !queued.includes(one));
    for (const { edit } of this.#rejected) attempts.get(edit)!.isVoid = true;
    const isLeftOut = ({ edit, isCancelled }: Saved): boolean =>
      !isCancelled && !edit.isVague && queued.some(one => edit.needs.includes(one.edit.name));
    const ids = pending.slice(this.#pending.length).map(({ id }) => id);
    const isStray = ({ edit }: Saved): boolean =>
      !edit.isVague && !queued.some(one => edit.needs.includes(one.edit.name));
    const isRight =
      queued[0] === first && !queued.slice(1).some(isStray) && !this.#rejected.some(isLeftOut);
    if (!isRight || ids.length !== queued.length) {
      throw new Difference('retry has queued the wrong edits', show({ pending, rejected }));
    }
    this.judge.count('retry');
    this.#pending.push(
      ...queued.map(({ edit, isConflict }, index) => ({
        id: ids[index]!,
        edit: isConflict && index === 0 ? { ...edit, isForced: true } : edit,
        attempt: attempts.get(edit)!,
      })),
    );
    if (!this.tab.isCut) await this.send();
  }

  /** Waits until the pending edits are decided, and commits them to the model in their order. */
  async send(): Promise<void> {
    const rejections = await this.#drain();
    const start = this.judge.rows;
    const knownCount = this.#rejected.length;
    let states: Outcome[] = [{ rows: start }];
    for (const saved of this.#pending.splice(0)) {
      const { id, edit, isCancelled } = saved;
      const at = rejections.findIndex(one => one.id === id);
      const error = at < 0 ? undefined : rejections.splice(at, 1)[0]!.error;
      if (!error && !isCancelled && this.#join(saved, knownCount)) continue;

      const rejected = new Set(this.#rejected.map(one => one.edit.name));
      const permitted = states.flatMap(({ rows }) => [
        ...(isCancelled ? [{ rows, code: 'cancelled' }] : []),
        // A call that waits for its commit is refused by an old gateway, and not kept for a new one.
        ...(saved.call ? this.judge.deployment.excuses(edit.write, this.committer, rows) : []).map(
          code => ({ rows, code }),
        ),
        // `cancel` is also sure of an edit that has just been rejected.
        ...this.outcomes(rows, edit, rejected, start).filter(
          ({ code }) => code ?? isCancelled !== 'surely',
        ),
      ]);
      // The outbox does not keep a refusal that a waiting call has got.
      const told =
        saved.call && (await this.tabs.inTime(saved.call, () => 'a write that was sent'));
      const listed = error ? { code: error.code ?? error.name, message: error.message } : {};
      const end = told?.code ? told : listed;
      const what = `${isCancelled ? 'cancelled' : 'sent'} ${edit.write.type}`;
      const found = this.judge.check(what, this.tab, permitted, end);
      if (edit.promised.length > 0) this.judge.count(end.code ? 'broken promise' : 'kept promise');
      if (end.code === 'denied') this.judge.count('denied later');
      this.decide(saved.attempt, states[0]!.rows, found[0]!);
      states = [...new Map(found.map(one => [JSON.stringify([...one.rows]), one])).values()];
      for (const { rows } of states) this.judge.deployment.note(rows);
      for (const { rows } of states) this.judge.history.add(rows);
      this.judge.expectResult(saved.committed, found);
      const isConflict = error?.code === 'changed' && !('operations' in edit.write);
      if (error && !told?.code) this.#rejected.push({ ...saved, isConflict });
    }
    if (rejections.length > 0) {
      throw new Difference('the outbox has an unexpected rejection', show(rejections));
    }
    this.judge.history.endSending();
    await this.judge.adopt(states, null);
    await this.judge.audit();
  }

  /** Adds an edit to the rejection of its fields, unless that is among the first ones, which its author knew. */
  #join({ edit, attempt }: Saved, knownCount: number): boolean {
    const at = this.#rejected.findLastIndex(one => one.isConflict && joined(one.edit, edit));
    if (at < knownCount) return false;

    const first = this.#rejected[at]!;
    this.#rejected[at] = { ...first, edit: joined(first.edit, edit)! };
    this.judge.history.decide(attempt, true);
    this.judge.count('joined a rejection');
    return true;
  }

  /** Adds a step to the history, if the write is one. */
  record(write: Write, { code, changes: all = [] }: Outcome): void {
    const changes = all.filter(({ before, after }) => !isDeepStrictEqual(before?.row, after?.row));
    if (code || changes.length === 0 || !('operations' in write && write.isUndoable)) return;
    this.done.push(changes);
    this.undone = [];
  }

  async #drain(): Promise<RejectedAction[]> {
    const flush = () => this.#unlessKept(this.tab.outbox.flush().then(() => ({})));
    if (!(await flush())) await flush();
    return this.#newRejections();
  }

  #newRejections(): RejectedAction[] {
    const { rejected } = this.tab.outbox.state;
    return rejected.filter(({ id }) => !this.#rejected.some(one => one.id === id));
  }

  async #unlessKept(call: Promise<End>): Promise<End | null> {
    const { outbox } = this.tab;
    let stop!: () => void;
    const kept = new Promise<null>(resolve => {
      stop = outbox.observe(({ pending, error }) => {
        const isKept = pending.length > 0 && (error as End | null)?.code === 'outdated';
        const hasCause =
          this.judge.deployment.isBehind(this.release) || this.committer < this.release;
        if (isKept && hasCause) resolve(null);
      });
    });
    const end = await this.tabs
      .inTime(Promise.race([call, kept]), () => show(outbox.state))
      .finally(stop);
    if (end) return end;
    this.judge.count('kept for a new page');
    await this.reload(1);
    return null;
  }
}
