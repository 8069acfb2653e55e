// People without a vault run transactions on lists. Twice the signaling server is down, while their tabs reload, crash and
// lose their links, and while new devices try to join. The history must be strictly serializable, and no second network
// may be founded. When the server is back, all tabs must be on one ring, and each must commit.
import { TabringError, type JoinOptions, type Tabring } from '../../../src/index.ts';
import type { ListOp, ListTransaction } from '../../simulation/checkers/list-history.ts';
import { checkSerializability } from '../../simulation/checkers/serializability.ts';
import { Simulation, type Random } from '../../../src/simulation/index.ts';
import { degreeOf } from '../../support/degree.ts';
import type { StormReport } from '../../support/storm.ts';

const KEYS = ['a', 'b', 'c'];
const OUTAGE_COUNT = 2;
const FAULTS_PER_OUTAGE = 4;

/** The time after an outage in which the rings must have merged. */
const HEAL_MS = 60_000;

/** The failures that a fault may cause in a call. */
const EXPECTED = new Set(['no-majority', 'timeout', 'conflict', 'outcome-unknown']);

type Tab = Pick<JoinOptions, 'role'> & { readonly browser: string };

const ANN = { browser: 'ann', role: 'member' } as const;
const BOB = { browser: 'bob', role: 'member' } as const;
const CY = { browser: 'cy', role: 'member' } as const;
const GUEST = { browser: 'guest', role: 'guest' } as const;

/** The tabs of a seed. Ann's browser has a majority, half of the replicas, or less. */
const GROUPS: readonly (readonly Tab[])[] = [
  [ANN, ANN, GUEST],
  [{ ...ANN, role: 'host' }, BOB, CY],
  [ANN, BOB, BOB],
  [ANN, { ...BOB, role: 'auto' }, GUEST],
  [ANN, BOB, CY],
];

class OutageStorm {
  readonly sim: Simulation;
  readonly history: ListTransaction[] = [];
  readonly violations: string[] = [];
  readonly counts: Record<string, number> = {};
  readonly #random: Random;
  readonly #tabs: readonly Tab[];
  /** The last ring of each tab. Its page is closed if the tab could not open. */
  readonly #rings: Tabring[] = [];
  readonly #lineages = new Set<string>();
  /** The pages that have opened during the current outage. */
  readonly #openedInOutage = new Set<Tabring>();
  #nextElement = 0;
  #isOver = false;

  constructor(seed: number) {
    const network = { latency: { type: 'uniform', minMs: 5, maxMs: 60 } } as const;
    this.sim = new Simulation({
      seed,
      network,
      degree: degreeOf(seed),
      slotCount: 4,
      hasCodec: false,
      epochMs: 1.8e12,
    });
    this.#random = this.sim.random.fork();
    this.#tabs = GROUPS[(seed - 1) % GROUPS.length]!;
  }

  async run(): Promise<void> {
    for (const { browser, role } of this.#tabs) {
      this.#rings.push(this.#use(await this.sim.join({ network: 'club', role }, { browser })));
    }

    for (let i = 0; i < OUTAGE_COUNT; i++) {
      // An early outage finds replicas on their way to the newcomers.
      await this.sim.sleep(this.#random.between(0, 10_000));
      await this.#outage();
      await this.#recover();
    }

    this.#isOver = true;
    for (const ring of this.#rings) {
      const hasCommitted = await this.#transact(ring, KEYS, 10_000);
      if (!hasCommitted) this.violations.push(`${ring.id} cannot commit after the outages`);
    }
    if (this.#lineages.size > 1) this.violations.push(`lineages: ${[...this.#lineages].join()}`);
  }

  async #outage(): Promise<void> {
    const { sim } = this;
    sim.stopSignaling();
    for (let i = 0; i < FAULTS_PER_OUTAGE; i++) {
      // The first tab is Ann's, whose browser is the most likely to open.
      const at = this.#random.next() < 0.4 ? 0 : this.#random.below(this.#rings.length);
      // The others may go on without this browser meanwhile, so that its store is outdated when it opens again.
      const isCutOff = this.#random.next() < 0.3;
      if (isCutOff) sim.partition([this.#idsInBrowserOf(at)]);
      await sim.sleep(this.#random.between(0, isCutOff ? 15_000 : 2_000));

      const closing = this.#random.next() < 0.7 ? this.#ringsInBrowserOf(at) : [this.#rings[at]!];
      for (const ring of closing) {
        if (sim.isOpen(ring)) sim[this.#random.pick(['close', 'crash'] as const)](ring);
      }
      await sim.sleep(this.#random.between(0, 3_000));
      await this.#reloadInOutage(at);
      await sim.sleep(this.#random.between(1_000, 5_000));
      sim.heal();
    }

    const stranger = await sim.join({ network: 'club' }).catch(refusal);
    if (stranger) this.violations.push('a new device has joined during the outage');
    this.#openedInOutage.clear();
    sim.startSignaling();
  }

  async #reloadInOutage(at: number): Promise<void> {
    const isOnlyTab = !this.#ringsInBrowserOf(at).some(ring => this.sim.isOpen(ring));
    const ring = await this.sim.reload(this.#rings[at]!).catch(refusal);
    if (!ring) {
      this.#count('refused');
      this.sim.close(this.#rings[at]!);
      return;
    }

    this.#rings[at] = this.#use(ring);
    if (!isOnlyTab) return;
    this.#count('openedAlone');
    this.#openedInOutage.add(ring);
  }

  /** The people whose pages did not open try again. The open pages must find each other by themselves. */
  async #recover(): Promise<void> {
    const { sim } = this;
    await Promise.all(
      this.#rings.map(async (ring, at) => {
        if (!sim.isOpen(ring)) this.#rings[at] = this.#use(await sim.reload(ring));
      }),
    );

    const endMs = sim.nowMs + HEAL_MS;
    while (!this.#isOneRing() && sim.nowMs < endMs) await sim.sleep(500);
    if (!this.#isOneRing()) this.violations.push(`several rings at ${sim.nowMs} ms`);
  }

  /** Whether the successors lead from the first tab through all tabs, and back to it. */
  #isOneRing(): boolean {
    const successors = new Map<string, string | undefined>(
      this.sim.members.map(({ id, peer }) => [id, peer?.ring.state.succ.peer]),
    );
    const first = this.#rings[0]!.id;
    const visited = new Set<string>();
    let id: string | undefined = first;
    while (id !== undefined && !visited.has(id)) {
      visited.add(id);
      id = successors.get(id);
    }
    return id === first && this.#rings.every(ring => visited.has(ring.id));
  }

  #ringsInBrowserOf(at: number): Tabring[] {
    return this.#rings.filter((_, other) => this.#tabs[other]!.browser === this.#tabs[at]!.browser);
  }

  #idsInBrowserOf(at: number) {
    const { browser } = this.#tabs[at]!;
    return this.sim.livePeers
      .filter(({ profile }) => profile.browser === browser)
      .map(({ id }) => id);
  }

  /** Lets the page read and write until it ends. */
  #use(ring: Tabring): Tabring {
    const work = async (): Promise<void> => {
      while (!this.#isOver && this.sim.isOpen(ring)) {
        this.#lineages.add(ring.lineage.id);
        const keys = this.#random.sample(KEYS, 1 + this.#random.below(2));
        await (this.#random.next() < 0.4 ? this.#read(ring) : this.#transact(ring, keys));
        await new Promise<void>(resolve => ring.after(this.#random.between(0, 2_000), resolve));
      }
    };
    work().catch((error: unknown) => this.violations.push(String(error)));
    return ring;
  }

  #read(ring: Tabring): Promise<boolean> {
    const key = this.#random.pick(KEYS);
    return this.#record(ring, async ops => {
      const list = ((await ring.get(key, { timeoutMs: 4_000 })) ?? null) as number[] | null;
      ops.push({ type: 'read', key, list });
    });
  }

  #transact(ring: Tabring, keys: readonly string[], timeoutMs = 4_000): Promise<boolean> {
    return this.#record(ring, ops =>
      ring.transaction(
        async tx => {
          ops.length = 0;
          for (const key of keys) {
            const list = ((await tx.get(key)) ?? []) as number[];
            const element = this.#nextElement++;
            tx.put(key, [...list, element]);
            ops.push({ type: 'read', key, list }, { type: 'append', key, element });
          }
        },
        { timeoutMs },
      ),
    );
  }

  /** Returns whether the call has succeeded. The call of a page that ends stays in the history with an unknown outcome. */
  async #record(ring: Tabring, call: (ops: ListOp[]) => Promise<void>): Promise<boolean> {
    const at = this.history.length;
    const begun = { id: `t${at}`, process: ring.id, invokedMs: this.sim.nowMs, ops: [] };
    this.history.push({ ...begun, returnedMs: null, outcome: 'unknown' });

    const code = await call(begun.ops).then(
      () => null,
      (error: unknown) => this.#expected(error),
    );
    const outcome = code === null ? 'committed' : 'aborted';
    if (code !== 'outcome-unknown') {
      this.history[at] = { ...begun, returnedMs: this.sim.nowMs, outcome };
    }

    this.#count(code ?? 'committed');
    if (code === null && this.#openedInOutage.has(ring)) this.#count('committedAlone');
    return code === null;
  }

  /** An outage may begin before the network's first write, which needs the server. */
  #expected(error: unknown): string {
    if (!(error instanceof TabringError)) throw error;

    const hasData = this.history.some(
      ({ outcome, ops }) => outcome === 'committed' && ops.some(({ type }) => type === 'append'),
    );
    const needsServer = error.code === 'signaling-unreachable' && !hasData;
    if (EXPECTED.has(error.code) || needsServer) return error.code;
    throw error;
  }

  #count(name: string): void {
    this.counts[name] = (this.counts[name] ?? 0) + 1;
  }
}

/** The only way in which a page may fail to open during an outage. */
function refusal(error: unknown): null {
  if (error instanceof TabringError && error.code === 'signaling-unreachable') return null;
  throw error;
}

export async function runStorm(seed: number): Promise<StormReport> {
  const storm = new OutageStorm(seed);
  const { sim, history, violations, counts } = storm;
  await sim
    .drive(() => storm.run(), { withinMs: 3_600_000 })
    .catch((error: Error) => violations.push(String(error.stack)));
  violations.push(...checkSerializability(history).violations.map(({ text }) => text));
  return { violations, counts, traceHash: sim.traceHash };
}
