// What the history adds to the traffic of an edit. `HISTORY_COST=1` prints the figures.
import { expect } from 'chai';
import type { Tabring } from '../../../../src/index.ts';
import { history } from '../../../../src/services/collections/history/index.ts';
import { collection } from '../../../../src/services/collections/index.ts';
import type { Simulation } from '../../../../src/simulation/index.ts';
import { inHome } from '../../../runtime/vault/home.ts';
import { NETWORK, untilWhole, withRings } from '../../../support/world.ts';

const COUNT = 15;
const KINDS = ['insert', 'update', 'delete'] as const;

interface Scene {
  readonly sim: Simulation;
  readonly ring: Tabring;
  bytes(): number;
}

/** The median bytes and time of each kind of edit, for rows of about 150 bytes with one index. */
async function costsOf({ sim, ring, bytes }: Scene, hasHistory: boolean) {
  const rows = collection(ring, 'rows', { indexes: { byTime: ['atMs'] } });
  const log = hasHistory ? history(ring, { of: [rows], author: 'Annabelle' }) : null;
  await rows.put({ id: 'warm', atMs: 0 });
  await sim.sleep(5_000);
  const idOf = (at: number): string => `8c1f6a52-7d3e-4b09-a6c4-5e2f9d0b7a1${at}`;
  const fields = { title: 'Dinner at the harbour', cents: 4_250, from: 'Ann', tags: ['food'] };
  const edits = {
    insert: (at: number) => rows.insert({ id: idOf(at), atMs: 1.8e12 + at, ...fields }),
    update: (at: number) => rows.update(idOf(at), { cents: 5_000 }),
    delete: (at: number) => rows.delete(idOf(at)),
  };
  const costs = [];
  for (const kind of KINDS) {
    const samples = [];
    for (let at = 0; at < COUNT; at++) {
      const [startBytes, startMs] = [bytes(), sim.nowMs];
      await edits[kind](at);
      const ms = sim.nowMs - startMs;
      await sim.sleep(200); // The owners hear of the outcome.
      samples.push({ bytes: bytes() - startBytes, ms });
    }
    // Pings and compactions come on top of some edits.
    costs.push(samples.sort((a, b) => a.bytes - b.bytes)[COUNT >> 1]!);
  }
  if (log) expect((await log.page()).entries).to.have.length(KINDS.length * COUNT);
  return costs;
}

async function compare(scene: Scene): Promise<void> {
  const [without, own] = [await costsOf(scene, false), await costsOf(scene, true)];
  if (process.env['HISTORY_COST']) console.log(without, own);
  for (const [at, kind] of KINDS.entries()) {
    // A deletion sends no row, but its entry has a whole one. So its entry is measured against an insertion.
    const plain = without[kind === 'delete' ? 0 : at]!.bytes;
    expect((own[at]!.bytes - without[at]!.bytes) / plain, `bytes of ${kind}`).to.be.at.most(0.5);
    expect(own[at]!.ms - without[at]!.ms, `virtual time of ${kind}`).to.be.below(10);
  }
}

describe('the history adds no round trip, and at most half of the bytes,', () => {
  it('among four browsers', () =>
    withRings({ count: 4, network: NETWORK, hasCodec: true }, async ([ring], sim) => {
      await untilWhole(sim);
      await sim.sleep(30_000); // The peers have compared their new replicas.
      await compare({ sim, ring, bytes: () => sim.messageBytes });
    }));

  it(
    'alone with a vault',
    inHome(async home => {
      const [{ sim }, ring] = [home, await home.open()];
      await compare({ sim, ring, bytes: () => sim.vault.sentBytes + sim.vault.receivedBytes });
    }),
  );
});
