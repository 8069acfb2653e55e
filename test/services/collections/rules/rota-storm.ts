import type { Tabring } from '../../../../src/index.ts';
import { codeOf } from '../../../../src/kit/errors.ts';
import { history } from '../../../../src/services/collections/history/index.ts';
import {
  importFile,
  live,
  outbox,
  UndoManager,
} from '../../../../src/services/collections/index.ts';
import { Random } from '../../../../src/simulation/index.ts';
import { Storm, type StormReport } from '../../../support/storm.ts';
import { rotaOf } from './rota.ts';

/*
 * Goal: no committed state overfills a shift. Method: six people with a vault sign up, leave, swap, import, undo and revert
 * at the same time. Some are offline for a while, and two begin with a page that has no checks. A seventh tab counts the
 * places in each state that a live function gets. In the end all have the new page, and every outbox must be empty.
 */

const JOIN = { network: 'rota', secret: 'the secret of the rota', vault: true };
const SHIFTS = ['bar', 'gate', 'stage'];
const NAMES = ['ann', 'bob', 'cem', 'dan', 'eva', 'fay'];
const OLD_PAGE_COUNT = 2;
const STEP_COUNT = 14;
const PAUSE_MS_MAX = 3_000;

/** What the rows or an old page may cause. Any other error is a violation. */
const REFUSALS = new Set<unknown>([
  'changed',
  'check-failed',
  'duplicate',
  'not-found',
  'outdated',
]);

/** Another person's departure may interrupt a call. */
const INTERRUPTIONS = new Set<unknown>([
  'no-majority',
  'outcome-unknown',
  'timeout',
  'unreachable',
]);

type Page = ReturnType<typeof pageOf>;

function pageOf(ring: Tabring, isOld: boolean) {
  const rota = rotaOf(ring, { isOld, offline: true });
  outbox(ring).observe(() => {}); // The page shows its rejected edits.
  const log = history(ring, { of: [rota.shifts, rota.signups] });
  return { ...rota, ring, isOld, log, undo: new UndoManager(ring) };
}

class Festival extends Storm {
  readonly counts: Record<string, number> = {};
  readonly #random: Random;
  readonly #offline = new Set<Tabring>();
  #rowCount = 0;

  constructor(seed: number) {
    super(seed, { join: JOIN });
    this.#random = new Random(seed);
  }

  async run(): Promise<void> {
    const office = rotaOf(await this.join());
    await office.shifts.insertAll(SHIFTS.map(id => ({ id, places: 2 })));
    await office.signups.ready();
    this.#audit(await this.join());

    const pages: Page[] = [];
    for (const at of NAMES.keys()) {
      const page = pageOf(await this.join(), at < OLD_PAGE_COUNT);
      await Promise.all([page.shifts.localRows(), page.signups.localRows()]);
      pages.push(page);
    }
    const last = await Promise.all(pages.map((page, at) => this.#visit(NAMES[at]!, page)));

    for (const page of last) {
      await this.until(() => outbox(page.ring).state.pending.length === 0, 120_000);
      for (const { error } of outbox(page.ring).state.rejected) {
        this.#count(`outbox ${error.code ?? 'action'}`);
      }
    }
    const violations = await office.signups.violations();
    for (const { row } of violations) this.report(`in the end, ${row.shift} is overfilled`);
  }

  #audit(ring: Tabring): void {
    const { shifts, signups } = rotaOf(ring);
    const state = live(ring, tx =>
      Promise.all([shifts.in(tx).where({}).all(), signups.in(tx).where({}).all()]),
    );
    state.subscribe(({ value: [all = [], rows = []] = [] }) => {
      this.#count('states');
      for (const { id, places } of all) {
        const taken = rows.filter(({ shift }) => shift === id).length;
        if (taken > places) this.report(`${id} has ${places} places and ${taken} people`);
      }
    });
  }

  /** Returns the person's last page, which is new and online. */
  async #visit(name: string, first: Page): Promise<Page> {
    const random = this.#random;
    let page = first;
    const reload = async (): Promise<void> => {
      this.#setOffline(page.ring, false);
      if (page.isOld) page = pageOf(await this.sim.reload(page.ring), false);
    };

    for (let step = 0; step < STEP_COUNT; step++) {
      await this.sim.sleep(random.next() * PAUSE_MS_MAX);
      const isOffline = this.#offline.has(page.ring);
      if (random.next() < (isOffline ? 0.3 : 0.08)) this.#setOffline(page.ring, !isOffline);
      // Its direct writes would wait behind the edits that it holds back.
      const isBlocked = page.isOld && outbox(page.ring).state.pending.length > 0;
      if (page.isOld && step > STEP_COUNT / 2) await reload();
      else await this.#act(name, page, isBlocked || this.#offline.has(page.ring));
    }
    await reload();
    return page;
  }

  async #act(name: string, page: Page, onlySaves: boolean): Promise<void> {
    const { ring, shifts, signups, calls, undo, log } = page;
    const random = this.#random;
    const pick = <T>(all: readonly T[]): T => all[Math.floor(random.next() * all.length)]!;
    const newRow = () => ({ id: `${name} ${this.#rowCount++}`, shift: pick(SHIFTS) });
    const rows = await signups.where({}).all({ optimistic: true });
    const anyId = (): string => pick(rows.length > 0 ? rows : [newRow()]).id;

    const saved = {
      insert: () => signups.insert(newRow()),
      action: () => undo.action(calls.signUp(newRow())),
      leave: () => signups.delete(anyId()),
      swap: () => calls.swap([anyId(), anyId()]).saved,
      places: () => shifts.update(pick(SHIFTS), { places: pick([1, 2, 3]) }),
    };
    /** Gives another person the time to take the place. */
    const leave = async (): Promise<void> => {
      const id = anyId();
      await undo.transaction(tx => signups.in(tx).delete(id));
      await this.sim.sleep(PAUSE_MS_MAX);
    };
    const direct = {
      transaction: () => {
        const row = newRow();
        return ring.transaction(tx => signups.in(tx).insert(row));
      },
      bulk: () => signups.insertAll([newRow(), newRow()]),
      import: () => importFile(signups, JSON.stringify([newRow(), newRow()])),
      undo: async () => {
        await leave();
        await undo.undo();
      },
      revert: async () => {
        await leave();
        const { entries } = await log.page();
        const left = entries.find(({ changes }) => changes[0]?.type === 'delete');
        if (left) await log.revert(left.id);
      },
    };

    const [path, call] = pick(Object.entries(onlySaves ? saved : { ...saved, ...direct }));
    if (this.#offline.has(ring)) this.#count('offline edits');
    try {
      await call();
      this.#count(path);
    } catch (error) {
      const code = codeOf(error);
      if (!REFUSALS.has(code) && !INTERRUPTIONS.has(code)) this.report(error);
      this.#count(code === 'check-failed' ? `${path} refused` : String(code));
    }
  }

  #setOffline(ring: Tabring, isOffline: boolean): void {
    if (isOffline) this.#offline.add(ring);
    else if (!this.#offline.delete(ring)) return;

    const { sim } = this;
    const ids = Array.from(this.#offline, one => sim.tabOf(one).id);
    sim.vault.cutOff.clear();
    for (const id of ids) sim.vault.cutOff.add(id);
    if (ids.length > 0) sim.partition(ids.map(id => [id]));
    else sim.heal();
  }

  #count(what: string): void {
    this.counts[what] = (this.counts[what] ?? 0) + 1;
  }
}

export async function runStorm(seed: number): Promise<StormReport> {
  const festival = new Festival(seed);
  await festival.phase(() => festival.run(), 3_600_000);
  return festival.result(festival.counts);
}
