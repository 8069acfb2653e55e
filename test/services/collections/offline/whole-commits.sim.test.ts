import { expect } from 'chai';
import type { Tabring } from '../../../../src/index.ts';
import { allow, serve } from '../../../../src/services/access/gateway/index.ts';
import {
  collection,
  live,
  outbox,
  type PartitionStore,
} from '../../../../src/services/collections/index.ts';
import { SPREAD, untilWhole, World } from '../../../support/world.ts';
import { delayReports } from '../late-reports.ts';
import { statesOf } from '../live/planner.ts';

/*
 * Goal: an offline copy never holds a part of a commit, so it cannot be cut off with one. Method: a peer moves money
 * between two collections, and between two runs of one, while the reports of some runs reach the reader late. Each state
 * that a copy shows is compared.
 */

type Account = { id: number; owner: string; cents: number };

const COUNT = 300;

function open(store: PartitionStore, offline = false) {
  const options = { indexes: { owner: ['owner'] }, offline } as const;
  return {
    accounts: collection<Account>(store, 'accounts', options),
    till: collection<Account>(store, 'till', options),
  };
}

async function clientOf(ring: Tabring): Promise<PartitionStore> {
  const { accounts, till } = open(ring);
  const rules = [
    allow(accounts, { read: 'reader' }),
    allow(till, { read: () => ({ owner: 'ann' }) }),
  ];
  const gateway = await serve(ring, { rules });
  await gateway.create();
  const client = await gateway.connect();
  await client.accept(await gateway.invite({ level: 'reader' }));
  return client;
}

for (const isClient of [false, true]) {
  describe(`the offline copies of a ${isClient ? 'client' : 'peer'}`, () => {
    it('have all of each commit or none of it, and keep up with a constant writer', () => {
      const latency = { type: 'uniform', minMs: 5, maxMs: 60 } as const;
      // In spread placement, different owners report the parts of a commit.
      const world = new World({ degree: 3, join: SPREAD, network: { latency } });
      const { sim } = world;
      return sim.drive(async () => {
        const [writer] = await world.joinAll(3);
        await untilWhole(sim);
        const own = open(writer);
        await own.accounts.insertAll(
          Array.from({ length: COUNT }, (_, id) => ({ id, owner: 'ann', cents: 0 })),
        );
        await own.till.insert({ id: 0, owner: 'ann', cents: 0 });
        const reader = await world.join({ role: 'guest' });
        delayReports(reader);
        const { accounts, till } = open(isClient ? await clientOf(reader) : reader, true);
        await Promise.all([accounts.localRows(), till.localRows()]);

        const shown = new Map<number, number | undefined>();
        const states: number[][] = [];
        for (const [at, query] of [
          accounts.where({ id: 0 }),
          accounts.where({ id: COUNT - 1 }),
          till.where({}),
        ].entries()) {
          query.observe(([row]) => {
            shown.set(at, row?.cents);
            // The observers of one change are called in one task.
            void sim.sleep(0).then(() => states.push([0, 1, 2].map(i => shown.get(i) ?? 0)));
          });
        }
        const move = (step: number): Promise<void> =>
          writer.transaction(async tx => {
            await own.accounts.in(tx).update(0, { cents: step });
            await own.accounts.in(tx).update(COUNT - 1, { cents: step });
            await own.till.in(tx).update(0, { cents: step });
          });
        let step = 0;
        while ((shown.get(0) ?? 0) < 8) {
          expect(step, 'commits before the copy has shown eight').to.be.below(40);
          await Promise.all([move(++step), sim.sleep(200)]);
        }
        await world.until(() => shown.get(2) === step, 60_000);
        await sim.sleep(100);
        expect(states.filter(state => new Set(state).size > 1)).to.deep.equal([]);
      });
    });
  });
}

describe('the offline copies of a peer with round trips of 200 ms', () => {
  for (const kind of [
    'an always-on peer',
    'their own tab',
    'a peer that their replica lags behind',
  ] as const) {
    it(`keep up with constant commits of ${kind}, and send their edits`, () => {
      const latency = { type: 'uniform', minMs: 95, maxMs: 105 } as const;
      const world = new World({ slotCount: 4, network: { latency } });
      const { sim } = world;
      return sim.drive(async () => {
        const host = await world.join({ role: 'always-on' });
        const reader = await world.join({ role: kind.startsWith('a peer') ? 'member' : 'guest' });
        const writer = kind === 'their own tab' ? reader : host;
        const own = open(writer);
        const over = new AbortController();
        let count = 0;
        const write = (): Promise<void> =>
          writer.transaction(async tx => {
            const row = { id: 0, owner: 'ann', cents: count };
            await Promise.all([own.accounts.in(tx).put(row), own.till.in(tx).put(row)]);
          });
        await write();
        await sim.sleep(8_000); // A member gets its replica meanwhile.
        const writing = (async () => {
          for (count = 1; !over.signal.aborted; count++) {
            await Promise.all([write(), sim.sleep(67)]);
          }
        })();
        const { accounts, till } = open(reader, true);
        const states = statesOf(
          live(reader, tx =>
            Promise.all([accounts, till].map(async one => (await one.in(tx).get(0))?.cents)),
          ),
        );
        await sim.sleep(3_000);
        for (const id of [1, 2]) {
          const goal = count;
          await till.insert({ id, owner: 'bob', cents: 0 });
          await world.until(
            () => (states.at(-1)?.value?.[0] ?? 0) >= goal && !outbox(reader).state.pending[0],
            kind.startsWith('a peer') ? 20_000 : 5_000, // Gaps make each round read whole runs.
          );
        }
        over.abort();
        await writing;
        expect(states.filter(({ value, error }) => error ?? new Set(value).size > 1)).to.deep.equal(
          [],
        );
      });
    });
  }
});
