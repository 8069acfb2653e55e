// Transactions on lists, while phones lock and unlock at any moment.
import assert from 'node:assert/strict';
import { describe, it } from 'mocha';
import { TabringError, type Tabring } from '../../../src/index.ts';
import { checkSerializability } from '../../simulation/checkers/serializability.ts';
import { Random, type LockOptions } from '../../../src/simulation/index.ts';
import type { ListOp, ListTransaction } from '../../simulation/checkers/list-history.ts';
import { degreeOf, SIX_REPLICAS_SEED } from '../../support/degree.ts';
import { isLong, long } from '../../support/scale.ts';
import { Room } from './room.ts';

const KEYS = ['a', 'b', 'c'];
const STORM_MS = 15_000;

/** Most pages are stopped during their hand-over. */
function anyLock(random: Random): LockOptions {
  if (random.next() < 0.15) return { hasEvent: false };
  return { runsForMs: random.next() < 0.15 ? Infinity : random.between(0, 700) };
}

async function runStorm(seed: number): Promise<void> {
  const room = new Room({ seed, degree: degreeOf(seed), hasVault: seed % 3 === 0 });
  const [{ sim }, random] = [room, new Random(seed).fork()];
  const history: ListTransaction[] = [];
  let element = 0;

  async function transact(ring: Tabring, keys: readonly string[]): Promise<boolean> {
    const [invokedMs, ops] = [sim.nowMs, [] as ListOp[]];
    const outcome = await ring
      .transaction(async tx => {
        ops.length = 0; // An earlier attempt has had no effect.
        for (const key of keys) {
          const list = (await tx.get<number[]>(key)) ?? [];
          ops.push({ type: 'read', key, list }, { type: 'append', key, element: ++element });
          tx.put(key, [...list, element]);
        }
      })
      .then(
        () => 'committed' as const,
        (error: unknown) => {
          if (!(error instanceof TabringError)) throw error;
          return error.code === 'outcome-unknown' ? 'unknown' : 'aborted';
        },
      );
    const id = String(history.length);
    history.push({ id, process: ring.id, invokedMs, returnedMs: sim.nowMs, outcome, ops });
    return outcome === 'committed';
  }

  await room.play(2 + (seed % 4), async first => {
    // The first phone has two tabs in some seeds.
    const rings = seed % 5 === 0 ? [...first, await room.join({}, 'phone 1')] : first;
    const endMs = sim.nowMs + STORM_MS;
    const write = async (ring: Tabring): Promise<void> => {
      while (sim.nowMs < endMs) {
        await transact(ring, random.sample(KEYS, 1 + random.below(2)));
        // The timers of a stopped page wait.
        await new Promise<void>(go => void ring.environment.after(random.between(0, 600), go));
      }
    };
    const lock = async (ring: Tabring): Promise<void> => {
      while (sim.nowMs < endMs) {
        await sim.sleep(random.between(0, 4_000));
        sim.lock(ring, anyLock(random));
        await sim.sleep(100 * 100 ** random.next());
        sim.unlock(ring);
      }
    };
    await Promise.all(rings.flatMap(ring => [write(ring), lock(ring)]));
    await sim.sleep(10_000);
    for (const ring of rings) assert.ok(await transact(ring, KEYS), `${ring.id} cannot write`);
  });
  const { violations } = checkSerializability(history);
  assert.deepEqual(violations, []);
}

describe('phones that lock at any moment', () => {
  const seeds = Array.from({ length: isLong ? 100 : 5 }, (_, i) => i + 1);
  for (const seed of [...seeds, SIX_REPLICAS_SEED]) {
    // The later seeds have the same faults: 3 with a vault, 4 with two phones, and 5 with two tabs in one phone.
    const declare = seed <= 2 ? long(it) : it;
    declare(
      `keep transactions strictly serializable, and all can write afterwards (seed ${seed})`,
      () => runStorm(seed),
    );
  }
});
