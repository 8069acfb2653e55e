import assert from 'node:assert/strict';
import type { Tabring } from '../../../../src/index.ts';
import { Random } from '../../../../src/simulation/world/random.ts';
import { isLong, long, seedsTo } from '../../../support/scale.ts';
import { CONTINUING, type World, type WorldOptions } from '../../../support/world.ts';
import {
  ACCOUNTS,
  assertConsistent,
  copyOf,
  meet,
  openAccounts,
  readState,
  stateOf,
  untilCurrent,
  write,
  type Confirmed,
} from './meeting.ts';

/*
 * Goal: a standby copy is a consistent state at every moment, and at most seconds old when the owners vanish.
 * Method: members move money and write values that depend on what they have read, while links fail and owners change.
 */

const ROW_COUNT = isLong ? 20_000 : 2_000;
const PARTITION_ROWS = 1_000;
const FAR = { latency: { type: 'uniform', minMs: 95, maxMs: 105 } } as const;

async function fill(ring: Tabring): Promise<void> {
  for (let first = 0; first < ROW_COUNT; first += PARTITION_ROWS) {
    const rows = Array.from({ length: PARTITION_ROWS }, (_, i) => [`${i}`, `row ${i}`] as const);
    await ring.transaction(tx => tx.partition(`rows ${first}`).insertAll(rows));
  }
}

async function countRows(ring: Tabring): Promise<number> {
  let count = 0;
  for (let first = 0; first < ROW_COUNT; first += PARTITION_ROWS) {
    count += (await ring.partition(`rows ${first}`).size()).rows;
  }
  return count;
}

/** Checks all copies for this long, and returns how many different states it has seen. */
async function watch(world: World, rings: readonly Tabring[], forMs: number): Promise<number> {
  const states = new Set<string>();
  for (let ms = 0; ms < forMs; ms += 100) {
    await world.sim.sleep(100);
    for (const ring of rings) {
      const table = copyOf(world, ring);
      if (!table?.items.get(ACCOUNTS[0]!)) continue;
      assertConsistent(stateOf(table));
      states.add(`${ring.id} ${table.items.sequence}`);
    }
  }
  return states.size;
}

describe('a standby copy while members write', () => {
  for (const seed of seedsTo(40)) {
    it(`is consistent while owners miss commits, reload and crash (seed ${seed})`, () => {
      const network = {
        latency: { type: 'uniform', minMs: 5, maxMs: 150 },
        isPerPair: true,
      } as const;
      const random = new Random(seed);
      let isOver = false;
      let lostCount = 0;
      const tamper: WorldOptions['tamper'] = (_, __, message) => {
        const type = message.type === 'route.forward' ? message.payload.type : '';
        const isOfCommit = type === 'transaction.prepare' || type === 'transaction.decide';
        if (isOver || !isOfCommit || random.next() > 0.15) return message;
        lostCount += 1;
        return null;
      };
      return meet(
        { seed, count: 8, slotCount: 8, network, tamper },
        async ({ world, rings, last }) => {
          const { sim } = world;
          await openAccounts(last);
          for (const ring of rings.slice(4)) await untilCurrent(world, ring);
          const writers = rings
            .slice(3, 7)
            .map((ring, number) =>
              write(world, ring, { number, confirmed: [], isOver: () => isOver }),
            );
          let stateCount = await watch(world, rings, 10_000);
          rings[0] = await sim.reload(rings[0]!);
          rings[7] = await sim.reload(last);
          stateCount += await watch(world, rings, 10_000);
          sim.crash(rings[2]!);
          stateCount += await watch(world, rings, 15_000);
          isOver = true;
          await Promise.all(writers);
          await untilCurrent(world, rings[7]);
          const [kept, real] = [
            stateOf(copyOf(world, rings[7])!),
            await readState(rings[7], ['moves/0']),
          ];
          assert.deepEqual(
            [kept.get('moves/0'), kept.noteCount],
            [real.get('moves/0'), real.noteCount],
          );
          assert.ok(lostCount > 20 && stateCount > 10, `${lostCount} lost, ${stateCount} states`);
        },
      );
    });
  }
});

const ENDINGS = {
  'close their tabs at once': { withinMs: 0, crashShare: 0, hasTurnover: false },
  'vanish at once': { withinMs: 0, crashShare: 1, hasTurnover: false },
  'vanish while an owner is being replaced': { withinMs: 0, crashShare: 1, hasTurnover: true },
  'leave within three seconds, some without a goodbye': {
    withinMs: 3_000,
    crashShare: 0.3,
    hasTurnover: false,
  },
  'leave within 20 seconds, some without a goodbye': {
    withinMs: 20_000,
    crashShare: 0.3,
    hasTurnover: false,
  },
};

describe('the last member to join, which stays', () => {
  for (const [name, { withinMs, crashShare, hasTurnover }] of Object.entries(ENDINGS)) {
    for (const seed of seedsTo(10)) {
      const test = withinMs < 20_000 ? it : long(it);

      test(`has a consistent and recent state after the other members ${name} (seed ${seed})`, () =>
        meet(
          { seed, count: 7, slotCount: 16, network: FAR, join: CONTINUING },
          async ({ world, rings, last }) => {
            const { sim } = world;
            const random = new Random(seed * 7_919);
            await fill(rings[0]!);
            await openAccounts(rings[0]!);
            for (const ring of rings.slice(4)) await untilCurrent(world, ring);
            const confirmed: Confirmed[] = [];
            const writers = [rings[1]!, rings[4]!].map((ring, number) =>
              write(world, ring, { number, confirmed, isOver: () => false }),
            );
            await watch(world, rings, 8_000);
            if (hasTurnover) {
              sim.crash(rings[seed % 3]!); // The senior, a writer, or another owner.
              await watch(world, rings, random.between(0, 9_000));
            }
            const leave = async (ring: Tabring): Promise<void> => {
              await sim.sleep(random.between(0, withinMs));
              sim[random.next() < crashShare ? 'crash' : 'close'](ring);
            };
            await Promise.all([
              ...rings.filter(ring => ring !== last && sim.isOpen(ring)).map(leave),
              ...writers,
            ]);
            await sim.sleep(30_000);

            const isBlocked = last.missing?.canContinue === true;
            if (isBlocked) {
              assert.equal(last.missing?.copy?.lackingShare, 0);
              await last.continueWithout({ forGood: true });
            }
            assert.equal(await countRows(last), ROW_COUNT);
            const state = await readState(last, ['moves/0', 'moves/1']);
            assertConsistent(state);
            const lost = confirmed.filter(
              ({ counter, count }) => count > Number(state.get(counter) ?? 0),
            );
            const lostMs = confirmed.at(-1)!.atMs - (lost[0]?.atMs ?? Infinity);
            assert.ok(isBlocked ? lostMs <= 5_000 : lost.length === 0, `${lostMs} ms are lost`);
          },
        ));
    }
  }
});
