// People take turns at a vault, while its operator loses the folder, puts old copies back and restores snapshots, and tabs
// close in the middle of repairs. In the end all browsers return, and a new device must find every confirmed value.
import { TabringError, type Tabring } from '../../../src/index.ts';
import { collection } from '../../../src/services/collections/index.ts';
import type { SimulatedPeer } from '../../../src/simulation/index.ts';
import type { SimulatedLog } from '../../../src/simulation/world/simulated-vault.ts';
import { backUp } from '../../../src/snapshots/index.ts';
import { bytesOf } from '../../snapshots/world.ts';
import { degreeOf } from '../../support/degree.ts';
import type { StormReport } from '../../support/storm.ts';
import { DAY_MS, Home } from './home.ts';
import { checkMishaps, type Findings, type Restore, type Write } from './mishaps-checker.ts';

const STEP_COUNT = 16;
const KEYS = ['a', 'b'];
const ROWS = ['r', 's', 't'];

/** A repair that needs no person is over within this time. */
const SETTLE_MS = 12_000;

/** A browser has the writes of its tab after this time. */
const COPY_MS = 3_000;

/** The calls that a mishap may cause to fail. */
const EXPECTED = new Set([
  'no-majority',
  'timeout',
  'outcome-unknown',
  'signaling-unreachable',
  'vault-unusable',
]);

/** A browser, by its last tab; undefined before its first visit. */
type Person = { readonly name: string; tab: Tabring | SimulatedPeer | undefined };

const rowsOf = (ring: Tabring) => collection<{ id: string; text: string }>(ring, 'rows');

class MishapStorm {
  readonly home: Home;
  readonly violations: string[] = [];
  readonly counts: Record<string, number> = {};
  readonly #random;
  readonly #log: (text: string) => void;
  readonly #people: Person[] = ['Ann', 'Bob', 'Cy'].map(name => ({ name, tab: undefined }));
  readonly #folders: SimulatedLog[] = [];
  readonly #snapshots: { readonly bytes: Uint8Array; readonly values: string[] }[] = [];
  readonly #writes: Write[] = [];
  readonly #restores: Restore[] = [];
  #nextValue = 0;

  constructor(seed: number, isVerbose: boolean) {
    const network = { latency: { type: 'uniform', minMs: 5, maxMs: 60 } } as const;
    this.home = new Home({ seed, network, degree: degreeOf(seed), mayContinue: true });
    this.#random = this.home.sim.random.fork();
    const time = (): string => (this.home.sim.nowMs / 1_000).toFixed(1);
    this.#log = text => isVerbose && console.log(time(), text);
  }

  async run(): Promise<void> {
    for (const person of this.#people) await this.#visit([person]);
    this.#folders.push(this.home.sim.vault.log.copy());
    const mishaps = Object.entries(this.#mishaps());
    for (let step = 0; step < STEP_COUNT; step++) {
      const [name, mishap] = this.#random.pick(mishaps);
      this.#count(name);
      await mishap();
      await this.#visit(this.#random.sample(this.#people, 1 + this.#random.below(2)));
    }
    for (const person of this.#people) await this.#visit([person], { isLast: true });
    const ring = await this.home.open();
    await ring.put('last', true);
    const findings = await this.#findings(ring);
    this.counts['listed'] = findings.listedKeys.length;
    this.counts['generations'] = this.home.sim.vault.log.replacedCount;
    this.violations.push(...checkMishaps(this.#writes, this.#restores, findings));
  }

  #mishaps(): Record<string, () => unknown> {
    const { home } = this;
    const { log } = home.sim.vault;
    const putBack = (folder?: SimulatedLog): void => {
      this.#folders.push(log.copy());
      home.putBack(folder);
    };
    return {
      copies: () => this.#folders.push(log.copy()),
      wipes: () => putBack(),
      putsBack: () => putBack(this.#random.pick(this.#folders)),
      putsLatestBack: () => putBack(this.#folders.at(-1)),
      damages: () => log.records.push(...log.records.splice(-1).map(one => one.toReversed())),
      restores: () => this.#restore(),
      newcomers: () => {
        const person = { name: `new${this.#people.length}`, tab: undefined };
        this.#people.push(person);
        return this.#visit([person]);
      },
      outages: () => this.#continueOffline(this.#random.pick(this.#people)),
    };
  }

  /** With `isLast`, the people stay until the vault works, and write nothing. */
  async #visit(people: readonly Person[], { isLast = false } = {}): Promise<void> {
    const { sim } = this.home;
    const rings = new Map<Person, Tabring>();
    for (const person of people) {
      if (!isLast && person.tab && this.#random.next() < 0.2) await this.#leaveEarly(person);
      const ring = await this.#come(person);
      if (ring) rings.set(person, ring);
    }
    await sim.sleep(SETTLE_MS);
    for (const [{ name }, ring] of rings) {
      if (ring.snapshot().vault?.status !== 'unusable') continue;
      this.#count('mends', name);
      const mending = ring.continueWithout({ forGood: true }).catch(expected);
      if (isLast || this.#random.next() < 0.75) await mending;
      else await this.#crashSoon(ring);
      await sim.sleep(SETTLE_MS);
    }
    for (const [person, ring] of rings) {
      if (sim.isOpen(ring)) await this.#work(person, ring, isLast);
    }
    await sim.sleep(COPY_MS);
    for (const ring of rings.values()) if (sim.isOpen(ring)) sim.close(ring);
    await sim.sleep(DAY_MS / 24);
  }

  async #come(person: Person): Promise<Tabring | null> {
    this.#log(`${person.name} comes`);
    const ring = await this.home.open({ label: person.name }, person.tab).catch(expected);
    if (typeof ring !== 'string') return (person.tab = ring);
    this.#count(`join ${ring}`, person.name);
    return null;
  }

  /** The page closes while it joins, which may be in the middle of a repair. */
  async #leaveEarly(person: Person): Promise<void> {
    this.#log(`${person.name} comes for a moment`);
    this.home.open({}, person.tab).catch(expected);
    await this.#crashSoon(person.tab!);
  }

  async #crashSoon(tab: Tabring | SimulatedPeer): Promise<void> {
    const { sim } = this.home;
    await sim.sleep(this.#random.between(1, 1_500));
    this.#count('crashes');
    sim.crash(tab);
    await sim.sleep(5_000);
  }

  async #work({ name }: Person, ring: Tabring, isLast: boolean): Promise<void> {
    const epoch = await epochOf(ring).catch(expected);
    const { vault } = ring.snapshot();
    this.#log(`${name} is in ${ring.lineage.id}, ${JSON.stringify(vault)}, epoch ${epoch}`);
    if (typeof epoch === 'string') {
      const text = `${name} cannot read (${epoch}) while the vault is ${vault?.status}`;
      if (isLast || vault?.status !== 'unusable') this.violations.push(text);
      return;
    }
    for (let count = isLast ? 0 : this.#random.below(4); count > 0; count--) {
      await this.#write(ring, { value: `${name} ${this.#nextValue++}`, epoch });
    }
    if (isLast || ring.lineage.isContinuation || this.#random.next() > 0.2) return;
    const { values } = await this.#findings(ring);
    this.#snapshots.push({ bytes: await bytesOf(backUp(ring)), values });
  }

  async #write(ring: Tabring, { value, epoch }: { value: string; epoch: number }): Promise<void> {
    const key = this.#random.pick([...KEYS, ...ROWS]);
    const isDeletion = this.#random.next() < 0.2;
    const write: Write = { key, value: isDeletion ? null : value, epoch, saw: null, isSure: false };
    this.#writes.push(write);
    const code = await ring
      .transaction(async tx => {
        if (KEYS.includes(key)) {
          write.saw = ((await tx.get(key)) ?? null) as string | null;
          return isDeletion ? tx.delete(key) : tx.put(key, value);
        }
        const rows = rowsOf(ring).in(tx);
        write.saw = (await rows.get(key))?.text ?? null;
        await (isDeletion ? rows.delete(key) : rows.put({ id: key, text: value }));
      })
      .then(() => null, expected);
    write.isSure = code === null;
    this.#count(code ?? 'committed', JSON.stringify(write));
  }

  async #restore(): Promise<void> {
    const { home } = this;
    if (this.#snapshots.length === 0) return;
    const { bytes, values } = this.#random.pick(this.#snapshots);
    const restore = { epoch: home.wallMs, values, isSure: false };
    const person = {
      name: `restorer${this.#restores.push(restore)}`,
      tab: await home.restore(bytes),
    };
    // A private window that closes early never returns.
    if (this.#random.next() < 0.3) return this.#leaveEarly(person);
    const ring = await this.#come(person);
    restore.isSure = ring !== null;
    this.#people.push(person);
    await home.sim.sleep(COPY_MS);
    if (ring) await home.night(ring);
  }

  async #continueOffline(person: Person): Promise<void> {
    const { sim } = this.home;
    sim.stopSignaling();
    const ring = await this.#come(person);
    if (ring) {
      await sim.sleep(SETTLE_MS);
      await ring.continueWithout({ forGood: this.#random.next() < 0.3 });
      await this.#work(person, ring, false);
    }
    sim.startSignaling();
    await sim.sleep(this.#random.between(COPY_MS, 2 * SETTLE_MS));
    if (ring) await this.home.night(ring);
  }

  async #findings(ring: Tabring): Promise<Findings> {
    const rows = rowsOf(ring);
    await rows.ready();
    const textOf = (value: unknown): string[] =>
      value === undefined ? [] : [(value as { text?: string }).text ?? (value as string)];
    const data = [
      ...(await Promise.all(KEYS.map(key => ring.get(key)))),
      ...(await rows.where({}).all()),
    ];
    const conflicts = await ring.conflicts();
    const stored = data.flatMap(textOf);
    return {
      epoch: await epochOf(ring),
      stored,
      values: [...stored, ...conflicts.flatMap(({ other }) => textOf(other))],
      listedKeys: conflicts.map(({ key }) => String(key)),
    };
  }

  #count(name: string, detail = ''): void {
    this.#log(`${name} ${detail}`);
    this.counts[name] = (this.counts[name] ?? 0) + 1;
  }
}

/** The time of the last restore in the history of the tab's data; 0 without one. */
async function epochOf(ring: Tabring): Promise<number> {
  const { entries } = await ring.partition('tabring/recoveries').range({ limit: 1_000 });
  const records = entries.map(([, record]) => record as { reason: string; atMs: number });
  return Math.max(0, ...records.flatMap(({ reason, atMs }) => (reason === 'restored' ? atMs : [])));
}

function expected(error: unknown): string {
  if (error instanceof TabringError && EXPECTED.has(error.code)) return error.code;
  throw error;
}

export async function runMishaps(seed: number, { isVerbose = false } = {}): Promise<StormReport> {
  const storm = new MishapStorm(seed, isVerbose);
  const { home, violations, counts } = storm;
  await home.sim
    .drive(() => storm.run(), { withinMs: 100 * DAY_MS })
    .catch((error: Error) => violations.push(String(error.stack)));
  return { violations, counts, traceHash: home.sim.traceHash };
}
