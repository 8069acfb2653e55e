import { expect } from 'chai';
import type { Tabring, TabringError } from '../../../src/index.ts';
import { Simulation } from '../../../src/simulation/index.ts';

type Lesson = { sim: Simulation; holder: Tabring; siblings: Tabring[]; pupils: Tabring[] };

function inLesson(
  { siblingCount = 1, pupilCount = 1 },
  test: (lesson: Lesson) => Promise<void>,
): Promise<void> {
  const sim = new Simulation({ seed: 1, slotCount: 16, hasCodec: true });
  const openTab = () => sim.join({ network: 'school', role: 'host' }, { browser: 'desk' });
  return sim.drive(async () => {
    const lesson: Lesson = { sim, holder: await openTab(), siblings: [], pupils: [] };
    for (let i = 0; i < siblingCount; i++) lesson.siblings.push(await openTab());
    for (let i = 0; i < pupilCount; i++) lesson.pupils.push(await sim.join({ network: 'school' }));
    await lesson.holder.put('page', 1);
    await sim.sleep(20_000);
    expect(lesson.holder.snapshot().replicas.activeCells, "the host's half").to.equal(48);
    await test(lesson);
  });
}

async function expectToGoOn(tab: Tabring): Promise<void> {
  expect(await tab.get('page')).to.equal(1);
  await tab.put('page', 2);
}

async function expectBlocked(sim: Simulation, tab: Tabring): Promise<void> {
  await sim.sleep(30_000);
  expect(await tab.get('page').catch((error: TabringError) => error.code)).to.equal('no-majority');
}

/**
 * Goal: when a host's run ends, either her next run or her pupils can go on, and never both. Method: whole tabs in
 * simulation, which end before and after the host has noticed that her pupils are gone.
 */
describe("the end of a host's tab (simulated)", function () {
  this.timeout(60_000);

  for (const how of ['close', 'crash', 'reload', 'ring.close'] as const) {
    for (const [pupilCount, afterMs] of [
      [1, 0],
      [1, 2_500],
      [3, 1_000],
    ] as const) {
      it(`leaves the other tab of the host working: ${how}, ${afterMs} ms after ${pupilCount} other browsers crashed`, () =>
        inLesson({ pupilCount }, async ({ sim, holder, siblings, pupils }) => {
          for (const pupil of pupils) sim.crash(pupil);
          await sim.sleep(afterMs);
          await (how === 'ring.close' ? holder.close() : sim[how](holder));
          await expectToGoOn(siblings[0]!);
        }));
    }
  }

  it('leaves the last of three tabs of the host working', () =>
    inLesson({ siblingCount: 2 }, async ({ sim, holder, siblings, pupils }) => {
      sim.crash(pupils[0]!);
      sim.close(holder);
      await sim.sleep(500);
      sim.close(siblings[0]!);
      await expectToGoOn(siblings[1]!);
    }));

  it('lets the only tab of the host reload twice after it has noticed the crash of the other browser', () =>
    inLesson({ siblingCount: 0 }, async ({ sim, holder, pupils }) => {
      sim.crash(pupils[0]!);
      await sim.sleep(2_500);
      const second = await sim.reload(holder);
      await sim.sleep(500);
      await expectToGoOn(await sim.reload(second));
    }));

  for (const gapMs of [0, 30, 300, 5_000]) {
    for (const first of ['holder', 'sibling']) {
      it(`leaves the other browsers working if both tabs close, the ${first} ${gapMs} ms earlier`, () =>
        inLesson({ pupilCount: 2 }, async ({ sim, holder, siblings, pupils }) => {
          for (const tab of first === 'holder' ? [holder, ...siblings] : [...siblings, holder]) {
            sim.close(tab);
            if (gapMs > 0) await sim.sleep(gapMs);
          }
          await expectToGoOn(pupils[0]!);
        }));
    }
  }

  it('leaves the other browser working if no tab can adopt the holder', () =>
    inLesson({}, async ({ sim, holder, pupils }) => {
      const tab = sim.tabOf(holder);
      sim.close(holder);
      sim.destroy(tab);
      await sim.sleep(15_000);
      await expectToGoOn(pupils[0]!);
    }));

  it('leaves a browser working that was suspected and has returned', () =>
    inLesson({ siblingCount: 0 }, async ({ sim, holder, pupils }) => {
      sim.pause(pupils[0]!, 2_500);
      await sim.sleep(3_000);
      sim.close(holder);
      await expectToGoOn(pupils[0]!);
    }));

  it('blocks a browser that has received the goodbye and is then cut off', () =>
    inLesson({}, async ({ sim, holder, siblings, pupils }) => {
      const [pupil, host] = [pupils[0]!, holder.id];
      const hasHeard = (): boolean => !sim.tabOf(pupil).peer!.links.isOpen(host);
      sim.close(holder);
      for (let ms = 0; ms < 500 && !hasHeard(); ms++) await sim.sleep(1);
      expect(hasHeard()).to.equal(true);
      sim.partition([[pupil.id]]);
      await expectToGoOn(siblings[0]!);
      await expectBlocked(sim, pupil);
    }));

  it('blocks the next run if an intermediate run may have been of an earlier release', () =>
    inLesson({ siblingCount: 0 }, async ({ sim, holder, pupils }) => {
      sim.crash(pupils[0]!);
      await sim.sleep(2_500);
      const tab = sim.tabOf(holder);
      sim.close(holder);
      tab.store.open();
      await expectBlocked(sim, await sim.join({ network: 'school', role: 'host' }, { tab }));
    }));
});
