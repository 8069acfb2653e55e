// Three people run transactions on lists through a vault, while its runner is cut off, sleeps or crashes, and the server
// restarts. A large value keeps the log compacting. The history must be strictly serializable. Afterwards each tab must
// commit, and so must a lone new device.
//
// With newcomers, the lists are rows of an offline collection, so that transactions read them from observations. A new
// device joins with `localFirst` after each fault, and writes at once. In the end each copy must have the ring's rows.
//
// With edits, a tenth of the vault's votes get lost, and each visit also appends numbers to a row through its outbox. Each
// number must commit once and in order, and the copy must never lack a confirmed one.
//
// With quiet spells, all work stops before each fault until the tabs rest. Each person goes on at some time after it.
import { isVaultPeer } from '../../../src/core/kernel/vault-peer.ts';
import type { PeerMessage } from '../../../src/core/peer/protocol.ts';
import { TabringError, type Tabring, type Transaction } from '../../../src/index.ts';
import type { ListOp, ListTransaction } from '../../simulation/checkers/list-history.ts';
import { checkSerializability } from '../../simulation/checkers/serializability.ts';
import {
  actions,
  collection,
  outbox,
  type Collection,
} from '../../../src/services/collections/index.ts';
import type { StoredLog } from '../../../src/runtime/vault/server/stored-log.ts';
import type { SimulationOptions } from '../../../src/simulation/index.ts';
import { degreeOf } from '../../support/degree.ts';
import type { StormReport } from '../../support/storm.ts';
import { DAY_MS, Home, isResting, isRunner } from './home.ts';

const KEYS = ['a', 'b', 'c'];
const FAULT_COUNT = 6;
const LOST_VOTE_SHARE = 0.1;

/** The time after the last fault in which the rings must have merged. */
const HEAL_MS = 30_000;

/** A quiet spell lasts at most this long. A ring is calm 40 s after its last change, and rests then. */
const QUIET_MS = 90_000;

/** The calls that a fault may cause to fail. */
const EXPECTED = new Set([
  'no-majority',
  'timeout',
  'conflict',
  'outcome-unknown',
  'signaling-unreachable',
]);

type Row = { id: string; list: number[] };

const opened = new WeakMap<Tabring, Collection<Row>>();

function rowsOf(ring: Tabring): Collection<Row> {
  const rows = opened.get(ring) ?? collection<Row>(ring, 'lists', { offline: true });
  opened.set(ring, rows);
  return rows;
}

class VaultStorm {
  readonly home: Home;
  readonly history: ListTransaction[] = [];
  readonly violations: string[] = [];
  readonly counts: Record<string, number> = {};
  readonly #random;
  readonly #rings = new Set<Tabring>();
  readonly #placement;
  readonly #hasNewcomers: boolean;
  readonly #hasQuietSpells: boolean;
  readonly #hasEdits: boolean;
  /** By the id of a visit's row, how many of its numbers the outbox has confirmed. */
  readonly #confirmedCounts = new Map<string, number>();
  /** In a quiet spell: when each person goes on. */
  readonly #quietUntilMs = new Map<Tabring, number>();
  /** The rows that newcomers have inserted, and that their outboxes have confirmed. */
  readonly #guests: string[] = [];
  #nextElement = 0;
  #isOver = false;

  constructor(
    seed: number,
    { hasNewcomers = false, hasQuietSpells = false, hasEdits = false } = {},
  ) {
    this.#hasEdits = hasEdits;
    this.#hasNewcomers = hasNewcomers;
    this.#hasQuietSpells = hasQuietSpells;
    const network = { latency: { type: 'uniform', minMs: 5, maxMs: 60 } } as const;
    const tamper: SimulationOptions['tamper'] = (from, _, message) =>
      isVaultPeer(from.id) && this.#losesVote(message) ? null : message;
    this.home = new Home({ seed, network, degree: degreeOf(seed), ...(hasEdits && { tamper }) });
    this.#random = this.home.sim.random.fork();
    this.#placement = seed % 5 === 0 ? ('spread' as const) : ('auto' as const);
  }

  async run(): Promise<void> {
    const { sim } = this.home;
    for (let i = 0; i < 3; i++) await this.#open();
    this.#keepCompacting().catch((error: unknown) => this.violations.push(String(error)));
    for (const [name, fault] of this.#random.sample(Object.entries(this.#faults()), FAULT_COUNT)) {
      await sim.sleep(this.#random.between(500, 5_000));
      if (this.#hasQuietSpells) await this.#keepQuiet();
      const rings = [...this.#rings];
      this.#count(name);
      await fault(rings.find(isRunner) ?? this.#random.pick(rings));
      if (this.#hasNewcomers) await this.#welcome();
    }
    this.#isOver = true;
    await sim.sleep(HEAL_MS);
    for (const ring of this.#rings) await this.#mustCommit(ring);
    if (this.#hasNewcomers) await this.#checkCopies();
    for (const ring of this.#rings) sim.crash(ring);
    await this.#mustCommit(await this.home.open());
  }

  #faults(): Record<string, (runner: Tabring) => Promise<unknown>> {
    const { sim } = this.home;
    const cut = async (ring: Tabring, { server = false, tabs = false, sleeps = false }) => {
      const forMs = this.#random.between(3_000, 9_000);
      if (server) sim.vault.cutOff.add(ring.id);
      if (tabs) sim.partition([[ring.id]]);
      if (sleeps) sim.pause(ring, forMs);
      await sim.sleep(forMs + 1);
      if (sleeps) await Promise.all([this.#read(ring), this.#transact(ring, KEYS)]);
      sim.heal();
      sim.vault.cutOff.clear();
    };
    return {
      cutsFromServer: ring => cut(ring, { server: true }),
      cutsFromTabs: ring => cut(ring, { tabs: true }),
      cutsFromBoth: ring => cut(ring, { server: true, tabs: true }),
      sleeps: ring => cut(ring, { sleeps: true }),
      sleepsCutOff: ring => cut(ring, { server: true, tabs: true, sleeps: true }),
      slowsDown: async () => {
        Object.assign(sim.vault.kbps, { up: 256, down: 512 });
        await sim.sleep(this.#random.between(3_000, 9_000));
        Object.assign(sim.vault.kbps, { up: Infinity, down: Infinity });
      },
      restarts: () => this.#restartServer(),
      closes: ring => this.#replace(ring, 'close'),
      crashes: ring => this.#replace(ring, 'crash'),
      compactions: async ring => {
        if (!(await this.#beginCompaction(ring))) return;
        this.#count('crashesInCompactions');
        await (this.#random.next() < 0.7 ? this.#replace(ring, 'crash') : this.#restartServer());
      },
    };
  }

  /** Resolves at some time between two beats. A fault that follows at once finds the tabs at rest. */
  async #keepQuiet(): Promise<void> {
    const { sim } = this.home;
    const rings = [...this.#rings];
    for (const ring of rings) this.#quietUntilMs.set(ring, Infinity);

    const allRest = (): boolean => rings.every(ring => isResting(sim, ring));
    const endMs = sim.nowMs + QUIET_MS;
    while (!allRest() && sim.nowMs < endMs) await sim.sleep(1_000);
    await sim.sleep(this.#random.between(0, 25_000));
    this.#count(allRest() ? 'faultsAtRest' : 'faultsAfterQuiet');

    for (const ring of rings) {
      this.#quietUntilMs.set(ring, sim.nowMs + this.#random.between(0, 8_000));
    }
  }

  #isQuiet(ring: Tabring): boolean {
    return this.home.sim.nowMs < (this.#quietUntilMs.get(ring) ?? 0);
  }

  async #keepCompacting(): Promise<void> {
    const { sim } = this.home;
    const log: StoredLog = sim.vault.log;
    const trim = log.trim.bind(log);
    log.trim = first => (this.#count('finishedCompactions'), trim(first));
    while (!this.#isOver) {
      const ring = this.#random.pick([...this.#rings]);
      if (!this.#isQuiet(ring)) {
        const put = ring.put('ballast', new Uint8Array(60_000), { timeoutMs: 4_000 });
        put.catch(expected).catch((error: unknown) => this.violations.push(String(error)));
      }
      await sim.sleep(this.#random.between(2_000, 6_000));
    }
  }

  async #restartServer(): Promise<void> {
    const { sim } = this.home;
    sim.stopSignaling();
    await sim.sleep(this.#random.between(0, 5_000));
    sim.startSignaling();
  }

  /** Overwrites a large value until the server gets a record of a compaction. False if the writes have failed. */
  #beginCompaction(ring: Tabring): Promise<boolean> {
    const log: StoredLog = this.home.sim.vault.log;
    const append = log.append.bind(log);
    let [hasBegun, leftCount] = [false, this.#random.below(4)];
    return new Promise((resolve, reject) => {
      log.append = (record, options) => {
        hasBegun ||= options.beginsSegment;
        if (hasBegun && leftCount-- === 0) resolve(true);
        return append(record, options);
      };
      const fill = async (left: number): Promise<boolean> => {
        await ring.put('ballast', new Uint8Array(150_000)).catch(expected);
        return left > 0 && leftCount >= 0 && fill(left - 1);
      };
      fill(8).then(resolve, reject);
    });
  }

  /** The tab ends. Its person comes back in it, or on a new device. */
  async #replace(ring: Tabring, how: 'close' | 'crash'): Promise<void> {
    this.#rings.delete(ring);
    this.home.sim[how](ring);
    await this.home.sim.sleep(this.#random.between(0, 5_000));
    await this.#open(this.#random.next() < 0.6 ? ring : undefined);
  }

  /** A new device takes the place of a tab that is not the runner, and edits before it has joined. */
  async #welcome(): Promise<void> {
    const leaver = [...this.#rings].find(ring => !isRunner(ring));
    if (leaver) {
      this.#rings.delete(leaver);
      this.home.sim.close(leaver);
    }

    const ring = await this.#open();
    const id = `guest ${this.#nextElement++}`;
    if (ring.status === 'joining') this.#count('firstCopies');
    const greet = async (): Promise<void> => {
      await rowsOf(ring).insert({ id, list: [] });
      await outbox(ring).flush();
      this.#guests.push(id);
    };
    greet().catch((error: unknown) => this.#onFailure(ring, error));
  }

  /** The calls of a page that has ended may fail. */
  #onFailure(ring: Tabring, error: unknown): void {
    if (this.#rings.has(ring) && this.home.sim.isOpen(ring)) this.violations.push(String(error));
  }

  #losesVote(message: PeerMessage): boolean {
    const isVote = message.type === 'route.forward' && message.payload.type === 'transaction.vote';
    const isLost = isVote && !this.#isOver && this.#random.next() < LOST_VOTE_SHARE;
    if (isLost) this.#count('lostVotes');
    return isLost;
  }

  async #keepEditing(ring: Tabring): Promise<void> {
    const rows = rowsOf(ring);
    const { append } = actions(ring, 'numbers', {
      async append(tx, { id, number }: { id: string; number: number }) {
        const list = (await rows.in(tx).get(id))?.list ?? [];
        await rows.in(tx).put({ id, list: [...list, number] });
      },
    });
    const id = `visit ${this.#confirmedCounts.size}`;
    this.#confirmedCounts.set(id, 0);

    const edit = async (number: number): Promise<void> => {
      await append({ id, number }).committed;
      this.#confirmedCounts.set(id, Math.max(number + 1, this.#confirmedCounts.get(id) ?? 0));
      this.#count('edits');
      this.#checkNumbers(ring.id, await rows.localRows(), id, number + 1);
    };
    for (let number = 0; !this.#isOver && this.home.sim.isOpen(ring);) {
      const end = number + this.#random.pick([1, 1, 1, 1, 1, 1, 1, 3, 3, 40]);
      while (number < end) edit(number++).catch((error: unknown) => this.#onFailure(ring, error));
      await new Promise<void>(resolve => ring.after(this.#random.between(0, 6_000), resolve));
    }
  }

  /** The row must have the numbers from 0 on, and at least so many. */
  #checkNumbers(place: string, rows: readonly Row[], id: string, countMin: number): void {
    const list = rows.find(row => row.id === id)?.list ?? [];
    if (list.length >= countMin && list.every((number, at) => number === at)) return;
    this.violations.push(`${place} has [${list.join()}] for the ${countMin} edits of ${id}`);
  }

  async #checkCopies(): Promise<void> {
    await this.home.sim.sleep(5_000);
    for (const ring of this.#rings) {
      const copied = textOf(await rowsOf(ring).localRows());
      const rows = await ring.transaction(tx => rowsOf(ring).in(tx).where({}).all());
      const lost = this.#guests.filter(guest => !rows.some(({ id }) => id === guest));
      if (lost.length > 0) this.violations.push(`confirmed rows are lost: ${lost.join()}`);
      for (const [id, count] of this.#confirmedCounts) {
        this.#checkNumbers('the ring', rows, id, count);
      }
      if (copied !== textOf(rows)) this.violations.push(`${ring.id} has another copy: ${copied}`);
    }
  }

  async #open(tab?: Tabring): Promise<Tabring> {
    const { sim } = this.home;
    const role = this.#random.pick(['auto', 'member'] as const);
    const ring = await this.home.open(
      { role, placement: this.#placement, localFirst: this.#hasNewcomers },
      tab,
    );
    this.#rings.add(ring);
    if (this.#hasNewcomers) rowsOf(ring);
    if (this.#hasEdits) {
      this.#keepEditing(ring).catch((error: unknown) => this.#onFailure(ring, error));
    }
    const work = async (): Promise<void> => {
      while (!this.#isOver && sim.isOpen(ring)) {
        const keys = this.#random.sample(KEYS, 1 + this.#random.below(2));
        const isRead = this.#random.next() < 0.4;
        if (!this.#isQuiet(ring)) await (isRead ? this.#read(ring) : this.#transact(ring, keys));
        await new Promise<void>(resolve => ring.after(this.#random.between(0, 1_000), resolve));
      }
    };
    work().catch((error: unknown) => this.violations.push(String(error)));
    return ring;
  }

  #read(ring: Tabring): Promise<boolean> {
    const key = this.#random.pick(KEYS);
    const options = { timeoutMs: 4_000 };
    return this.#record(ring, async ops => {
      const list = this.#hasNewcomers
        ? await ring.transaction(tx => this.#listIn(ring, tx, key), options)
        : await ring.get(key, options);
      ops.push({ type: 'read', key, list: (list ?? null) as number[] | null });
    });
  }

  #transact(ring: Tabring, keys: readonly string[], timeoutMs = 4_000): Promise<boolean> {
    return this.#record(ring, ops =>
      ring.transaction(
        async tx => {
          ops.length = 0;
          for (const key of keys) {
            const list = (await this.#listIn(ring, tx, key)) ?? [];
            const element = this.#nextElement++;
            const row = { id: key, list: [...list, element] };
            if (this.#hasNewcomers) await rowsOf(ring).in(tx).put(row);
            else tx.put(key, row.list);
            ops.push({ type: 'read', key, list }, { type: 'append', key, element });
          }
        },
        { timeoutMs },
      ),
    );
  }

  async #listIn(ring: Tabring, tx: Transaction, key: string): Promise<number[] | undefined> {
    if (this.#hasNewcomers) return (await rowsOf(ring).in(tx).get(key))?.list;
    return (await tx.get(key)) as number[] | undefined;
  }

  /** Returns whether the call has succeeded. That of a tab which ends stays in the history with an unknown outcome. */
  async #record(ring: Tabring, call: (ops: ListOp[]) => Promise<void>): Promise<boolean> {
    const { sim } = this.home;
    const at = this.history.length;
    const begun = { id: `t${at}`, process: ring.id, invokedMs: sim.nowMs, ops: [] };
    this.history.push({ ...begun, returnedMs: null, outcome: 'unknown' });
    const code = await call(begun.ops).then(() => null, expected);
    const outcome = code === null ? 'committed' : 'aborted';
    if (code !== 'outcome-unknown') this.history[at] = { ...begun, returnedMs: sim.nowMs, outcome };
    this.#count(code ?? 'committed');
    return code === null;
  }

  async #mustCommit(ring: Tabring): Promise<void> {
    if (await this.#transact(ring, KEYS, 10_000)) return;
    const state = JSON.stringify([ring.status, ring.snapshot().vault, ring.waitingFor]);
    this.violations.push(`${ring.id} cannot commit after the faults: ${state}`);
  }

  #count(name: string): void {
    this.counts[name] = (this.counts[name] ?? 0) + 1;
  }
}

function textOf(rows: readonly Row[]): string {
  return JSON.stringify(rows.map(({ id, list }) => `${id}: ${list.join()}`).sort());
}

function expected(error: unknown): string {
  if (error instanceof TabringError && EXPECTED.has(error.code)) return error.code;
  throw error;
}

export async function runStorm(seed: number): Promise<StormReport> {
  return report(new VaultStorm(seed));
}

export async function runWithNewcomers(seed: number): Promise<StormReport> {
  return report(new VaultStorm(seed, { hasNewcomers: true }));
}

export async function runWithEdits(seed: number): Promise<StormReport> {
  return report(new VaultStorm(seed, { hasNewcomers: true, hasEdits: true }));
}

/** Every third seed has plain keys, and no newcomers. */
export async function runWithQuietSpells(seed: number): Promise<StormReport> {
  return report(new VaultStorm(seed, { hasNewcomers: seed % 3 !== 0, hasQuietSpells: true }));
}

async function report(storm: VaultStorm): Promise<StormReport> {
  const { home, history, violations, counts } = storm;
  await home.sim
    .drive(() => storm.run(), { withinMs: DAY_MS / 24 })
    .catch((error: Error) => violations.push(String(error.stack)));
  const problems = home.problems.filter(({ code }) => code !== 'signaling-unreachable');
  violations.push(
    ...checkSerializability(history).violations.map(({ text }) => text),
    ...problems.map(({ code, message }) => `problem ${code}: ${message}`),
  );
  return { violations, counts, traceHash: home.sim.traceHash };
}
