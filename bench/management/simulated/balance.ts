import { spreadOf, type Mode } from '../policy.ts';
import { ManagedTabs, SPREAD } from './managed-tabs.ts';

export interface BalanceRun {
  readonly seed: number;
  readonly mode: Mode;
  readonly tabCount: number;
  readonly slotCount: number;
  readonly keyCount: number;
  /** The time for the moves, and the time afterwards in which there must be none. */
  readonly moveMs: number;
  readonly restMs: number;
}

/** Half of the tabs leave, chosen at random. The others write all the time. */
export function runBalance({
  seed,
  mode,
  tabCount,
  slotCount,
  keyCount,
  moveMs,
  restMs,
}: BalanceRun) {
  const world = new ManagedTabs({ seed, slotCount }, { balance: { mode } }, SPREAD);
  const { sim } = world;
  const random = sim.random.fork();
  const value = 'x'.repeat(Math.ceil((40_000 * tabCount) / keyCount));
  const spread = (): number =>
    spreadOf(world.tabs.map(({ ring }) => ring.snapshot().replicas.bytes));
  return world.run(async () => {
    const tabs = await world.openAll(tabCount);
    for (const { ring } of random.sample(tabs, tabCount / 2)) {
      await ring.leave();
      await sim.sleep(1_000);
    }
    await Promise.all(
      Array.from({ length: keyCount }, (_, i) => world.tabs[0]!.ring.put(`key ${i}`, value)),
    );
    const write = (i: number): Promise<void> =>
      random.pick(world.tabs).ring.put(`key ${i % keyCount}`, value);
    const moving = await world.timeCalls({ everyMs: 250, forMs: moveMs }, write);
    const result = { spread: spread(), moveCount: world.actions('balance').length };
    const resting = await world.timeCalls({ everyMs: 5_000, forMs: restMs }, write);
    return {
      ...result,
      lateMoveCount: world.actions('balance').length - result.moveCount,
      failedCount: moving.failedCount + resting.failedCount,
      decisions: world.decisions,
    };
  });
}
