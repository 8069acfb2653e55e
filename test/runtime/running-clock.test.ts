import { expect } from 'chai';
import { RunningClock } from '../../src/runtime/running-clock.ts';

/** A page in virtual time. */
function createPage({ isVisible = true } = {}) {
  const alarms = new Set<{ dueMs: number; callback: () => void }>();
  let nowMs = 0;
  const after = (delayMs: number, callback: () => void) => {
    const alarm = { dueMs: nowMs + delayMs, callback };
    alarms.add(alarm);
    return () => void alarms.delete(alarm);
  };
  const pause = (forMs: number): void => {
    nowMs += forMs;
    for (const alarm of [...alarms]) {
      if (alarm.dueMs <= nowMs && alarms.delete(alarm)) alarm.callback();
    }
  };
  const run = (forMs: number): void => {
    for (let ms = 0; ms < forMs; ms += 100) pause(100);
  };
  return {
    clock: new RunningClock({ now: () => nowMs, after }, () => isVisible),
    alarms,
    pause,
    run,
  };
}

describe('RunningClock', () => {
  it('keeps real time while the page runs, and stops ticking after its last alarm', () => {
    const { clock, alarms, run } = createPage();
    const late = clock.timeout(10_000);
    run(9_900);
    expect(late.aborted).to.equal(false);
    run(100);
    expect([late.reason.name, clock.now()]).to.deep.equal(['TimeoutError', 10_000]);
    run(5_000);
    expect([alarms.size, clock.now()]).to.deep.equal([0, 15_000]);
  });

  it('gives a deadline the rest of its time after a dialog', () => {
    const { clock, pause, run } = createPage();
    const late = clock.timeout(10_000);
    run(4_000);
    pause(60_000);
    run(5_800);
    expect(late.aborted).to.equal(false);
    run(200);
    expect(late.aborted).to.equal(true);
  });

  it('cancels an alarm that a dialog has postponed', () => {
    const { clock, alarms, pause, run } = createPage();
    const cancel = clock.after(3_000, () => expect.fail('it was cancelled'));
    pause(60_000);
    cancel();
    cancel();
    run(5_000);
    expect(alarms.size).to.equal(0);
  });

  it('ends a deadline in a page that runs only long tasks', () => {
    const { clock, pause } = createPage();
    const late = clock.timeout(1_000);
    for (let task = 0; task < 10; task++) pause(2_000);
    expect(late.aborted).to.equal(true);
  });

  it('counts the time between the throttled timers of a hidden page', () => {
    const { clock, pause } = createPage({ isVisible: false });
    const late = clock.timeout(10_000);
    pause(60_000);
    expect(late.aborted).to.equal(true);
  });
});
