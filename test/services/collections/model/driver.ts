import { bulk, exportRows, restore, undo, type Export } from './bulk.ts';
import { Chronicle } from './chronicle.ts';
import { addFiles, readFile } from './files.ts';
import { endOf, Judge, show, type End } from './judge.ts';
import { compare, isItem, merged, newRow, outcomesOf, type Rows } from './model.ts';
import { narrow } from './narrow.ts';
import {
  isRead,
  QUERY_FIELDS,
  type Operation,
  type Program,
  type Row,
  type Step,
  type StepOf,
} from './program.ts';
import { read } from './reads.ts';
import { checkConflicts, checkReady } from './reports.ts';
import { Difference, Tabs } from './tabs.ts';
import { User } from './user.ts';
import { burst, interrupt, race, write } from './writes.ts';

/** Enough for two runs. */
const BALLAST_COUNT = 300;

/**
 * Runs the steps of a program on simulated tabs and on the model, and throws a `Difference` when they disagree. It skips
 * a step that its tab cannot take, such as an import without a connection.
 *
 * The model must know the order of the commits. So a tab's writes are committed before another tab goes on, and an
 * outbox is sent when its tab reconnects. Only a `race` leaves the order open.
 */
export class Driver {
  readonly tabs: Tabs;
  readonly judge: Judge;
  readonly #program: Program;
  readonly #host: User;
  readonly #users: readonly User[];
  readonly #chronicle: Chronicle | null;
  #user: User;
  #export: Export | null = null;
  #splitCount = 0;

  constructor(program: Program) {
    this.#program = program;
    this.tabs = new Tabs(program);
    this.judge = new Judge(program, this.tabs);
    const host = new User(this.tabs.host, this.tabs, this.judge);
    const others = this.tabs.all.slice(1).map(tab => new User(tab, this.tabs, this.judge, host));
    this.#host = host;
    this.#users = [host, ...others];
    this.#user = host;
    this.#chronicle = program.schema.hasHistory ? new Chronicle(host) : null;
  }

  async begin(): Promise<void> {
    await this.tabs.open();
    this.judge.history.add(this.judge.rows);
    for (const tab of this.tabs.all) this.judge.behind.add(tab);
    if (!this.#program.hasBallast) return;
    const rows = Array.from({ length: BALLAST_COUNT }, (_, at) => ({ id: `b${at}` }));
    await this.tabs.host.page.bulk({ type: 'insertAll', rows });
    const terms = this.judge.deployment.termsOf(0);
    this.judge.rows = new Map(
      rows.map(row => [row.id, { row: newRow(row, terms), origins: [''] }]),
    );
    this.judge.history.add(this.judge.rows);
  }

  /** Brings all tabs to rest, and compares the rows, all indexes, the reports and the views. */
  async end(): Promise<void> {
    for (const tab of this.#users.keys()) await this.step({ type: 'reconnect', tab });
    await this.#completeDeployment();
    await this.judge.audit();
    for (const by of QUERY_FIELDS) {
      const query = { by, room: 'hall' };
      if (this.tabs.host.page.hasIndexFor(query)) await read(this.#host, { type: 'all', query });
    }
    for (const [id, { row }] of this.judge.rows) {
      for (const tab of row['file'] ? this.#users.keys() : []) {
        await this.step({ type: 'file', id, tab });
      }
    }
    await this.step({ type: 'rest' });
    for (const one of this.#users.flatMap(({ lives }) => lives)) one.checkShown();
    if (this.tabs.differences[0]) throw this.tabs.differences[0];
    const { hasBegun, isUniqueInDoubt } = this.judge.deployment;
    const excuses = new Set([hasBegun && 'outdated', isUniqueInDoubt && 'duplicate']);
    const error = this.tabs.errors.find(one => !excuses.has((one as End).code ?? ''));
    if (error) throw new Difference(`onError got ${(error as End).code}`, show(error));
    const { unique, noOverlap, list, parent } = this.#program.schema;
    const hasLateRules = [unique, noOverlap, list, parent].some(rule => rule?.isLate);
    await this.#chronicle?.unwind(hasBegun && hasLateRules);
  }

  async step(given: Step): Promise<void> {
    const user = await this.#turnTo(
      this.#users[(given.tab ?? -1) % this.#users.length] ?? this.#user,
    );
    const isForAll = /insertAll|import|deleteAll|restore|merge|upgrade|ahead/.test(given.type);
    const isActive = !isRead(given) && !/live|observe|wait|rest|file/.test(given.type);
    const concerned = isForAll ? this.#users : isActive ? [user] : [];
    for (const one of concerned.flatMap(({ lives }) => lives)) one.isDue = true;
    for (const one of given.type === 'race' ? this.#users : [user]) await addFiles(one, given);
    if (given.type === 'ahead') return this.#ahead(user, given);
    const step = user.withKnownFields(this.#withKeys(user, given));
    if (step.type === 'export') this.#export = await exportRows(user, step);
    else if (isRead(step)) await read(user, step, step.style);
    else await this.#act(user, step);
  }

  /** Numbers each `split`. A user can name only the lists that the tab shows; without any, list 1 stands in. */
  #withKeys(user: User, step: Step): Step {
    const shown = [...user.rows().keys()].filter(
      id => !isItem(id) && this.tabs.aliases.has(id as string),
    );
    const last = shown.sort(compare).reverse();
    const resolve = (_: string, part: unknown): unknown => {
      if (typeof part === 'string' && /^#\d$/.test(part)) {
        return last[Number(part[1]) % last.length] ?? 1;
      }
      const isSplit = (part as Operation | null)?.type === 'split';
      return isSplit ? { ...(part as Operation), serial: `#${100 + this.#splitCount++}` } : part;
    };
    return JSON.parse(JSON.stringify(step), resolve) as Step;
  }

  async #turnTo(user: User): Promise<User> {
    if (user !== this.#user) {
      await this.#user.settle();
      for (const other of this.#users.filter(one => one !== user)) {
        await other.checkLives(other.lives.filter(({ isDue }) => isDue));
      }
    }
    this.#user = user;
    if (user.tab.isOffline) await user.catchUp();
    return user;
  }

  async #act(user: User, step: Step): Promise<void> {
    switch (step.type) {
      case 'insert':
      case 'put':
      case 'update':
      case 'increment':
      case 'delete':
      case 'transaction':
      case 'action':
        return write(user, step, step.style);
      case 'insertAll':
      case 'import':
      case 'deleteAll':
        return bulk(user, step, step.style);
      case 'restore':
        return this.#export ? restore(user, this.#export, step) : undefined;
      case 'undo':
      case 'redo':
        return undo(user, step.type);
      case 'recorded':
        return this.#chronicle?.record(user, step) ?? write(user, step.write, step.style);
      case 'revert':
        return this.#chronicle?.revert(user, step);
      case 'burst':
        return burst(user, step);
      case 'race':
        return race(user, this.#users[this.#users.indexOf(user) + 1] ?? this.#host, step);
      case 'interrupt':
        return interrupt(user, step);
      case 'file':
        return readFile(user, step);
      case 'narrow':
        return narrow(user, this.#host, step);
      case 'merge':
        return this.#merge(step.rows);
      case 'observe':
        return user.observe(step.view);
      case 'live':
        return user.live(step.query);
      case 'wait':
        return this.tabs.sim.sleep(step.ms);
      case 'cancel':
        return user.cancel(step.at ?? 0);
      default:
        await user.settle();
        return this.#atRest(user, step);
    }
  }

  async #atRest(user: User, step: Step): Promise<void> {
    const { tab } = user;
    if (step.type === 'retry') return user.retry(step.at ?? 0);
    if (step.type === 'ready') {
      return tab.device || tab.isCut ? undefined : checkReady(this.judge, tab);
    }
    if (step.type === 'member') return this.#member(user, step);
    if (step.type === 'rest') {
      for (const one of this.#users) await one.checkViews();
      for (const one of this.#users) await one.checkLives();
    } else if (step.type === 'disconnect') {
      if (tab.isCut || user === this.#host) return;
      user.disconnect();
      const isNoticed = (): boolean => tab.outbox.state.status === 'offline';
      if (step.isNoticed && tab.isOffline) {
        await this.tabs.until('the outbox is offline', isNoticed);
      }
    } else if (step.type === 'reconnect') {
      if (!tab.isCut) return;
      await this.tabs.mend(tab);
      await user.send();
    } else await user.reload(step.type === 'upgrade' ? 1 : user.release);
    this.judge.count(step.type);
  }

  async #member({ tab }: User, { room = 'hall', level }: StepOf<'member'>): Promise<void> {
    const former = tab.levels?.[room];
    if (!tab.levels || former === level) return;
    await this.tabs.setLevel(tab, room, level);
    this.judge.history.add(this.judge.rows);
    this.judge.behind.add(tab);
    this.judge.count(`member ${former ? (level ? 'changed' : 'removed') : 'added'}`);
  }

  /** A page whose collections have a higher version than the gateway's would wait in `connect`. */
  async #ahead(user: User, { row }: StepOf<'ahead'>): Promise<void> {
    const { device, isCut } = user.tab;
    if (!device || isCut || this.#host.release === 1 || this.#program.schema.renamed) return;
    await user.settle();
    await user.reload(1, { isAlone: true });
    await write(user, user.withKnownFields({ type: 'put', row }));
    if (this.#host.release === 0) await this.#host.reload(1);
    this.judge.count('ahead');
  }

  async #completeDeployment(): Promise<void> {
    const host = await this.#turnTo(this.#host);
    if (this.judge.deployment.hasBegun && host.release === 0) await host.reload(1);
    await checkReady(this.judge, host.tab);
  }

  async #merge(given: readonly Row[]): Promise<void> {
    await this.#completeDeployment();
    const { judge, tabs } = this;
    if (judge.deployment.isUniqueInDoubt) return;
    for (const one of this.#users.flatMap(({ lives }) => lives)) one.isDue = true;
    const terms = judge.deployment.termsOf(this.#host.release);
    let rows: Rows = new Map();
    const hasStayed = await tabs.merge(async stranger => {
      for (const row of this.#host.withKnownFields(given)) {
        const put = { type: 'put', row } as const;
        const permitted = outcomesOf(rows, put, terms, judge.newName());
        rows = judge.check('put', tabs.host, permitted, await endOf(() => stranger.write(put)))[0]!
          .rows;
      }
    });
    const before = judge.rows;
    const result = hasStayed ? merged(before, rows, terms) : merged(rows, before, terms);
    await judge.adopt([result], null, { isInParts: true });
    await checkConflicts(judge, tabs, { losers: result.losers, before });
    await judge.audit();
    if (this.#chronicle) this.#chronicle.isComplete = false;
    judge.count('merge');
  }
}
