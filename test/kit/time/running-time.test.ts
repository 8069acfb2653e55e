import { expect } from 'chai';
import { RunningTime, type Shelf } from '../../../src/kit/time/running-time.ts';
import { Random } from '../../../src/simulation/world/random.ts';

const HOUR_MS = 3_600_000;

function shelf(stored: string | null = null): Shelf {
  let text = stored;
  return { read: () => text, write: next => void (text = next) };
}

describe('the running time of a browser', () => {
  it('counts tabs that are open together once', () => {
    let nowMs = 0;
    const shared = shelf();
    const tabs = [1, 2].map(() => new RunningTime({ now: () => nowMs }, shared));
    for (; nowMs <= HOUR_MS; nowMs += 30_000) for (const tab of tabs) tab.note(nowMs);
    expect(tabs[0]!.timeBefore(HOUR_MS, nowMs)).to.equal(30_000);
    expect(tabs[1]!.timeBefore(1.5 * HOUR_MS, nowMs)).to.equal(-Infinity);
  });

  for (const text of ['', '{', 'null', '{"ranMs":1e999,"timeMs":0,"periods":[]}']) {
    it(`starts again from the damaged record ${text}`, () => {
      const running = new RunningTime({ now: () => 5 }, shelf(text));
      expect(running.timeBefore(1, 100)).to.equal(-Infinity);
    });
  }

  for (const seed of [1, 2, 3]) {
    it(`calls no stamp old too early, whatever the clock does (seed ${seed})`, () => {
      const [random, shared] = [new Random(seed), shelf()];
      let [ranMs, timeMs, startMs, oldCount] = [0, 0, 0, 0];
      const load = (): RunningTime => new RunningTime({ now: () => ranMs - startMs }, shared);
      let running = load();
      const stamps: { ranMs: number; timeMs: number }[] = [];
      for (let i = 0; i < 400; i++) {
        const chance = random.next();
        if (chance < 0.5) timeMs += random.below(100 * HOUR_MS);
        else if (chance < 0.51) timeMs -= random.below(1_000 * HOUR_MS);
        else if (chance < 0.6) timeMs -= random.below(50_000);
        if (random.next() < 0.3) {
          startMs = ranMs;
          running = load();
        }
        running.note(timeMs);
        stamps.push({ ranMs, timeMs });
        const stepMs = random.below(HOUR_MS);
        [ranMs, timeMs] = [ranMs + stepMs, timeMs + stepMs];
        running.note(timeMs);
        const ageMs = random.below(30 * HOUR_MS);
        const cutoffMs = running.timeBefore(ageMs, timeMs);
        const old = stamps.filter(stamp => stamp.timeMs <= cutoffMs);
        expect(old.filter(stamp => ranMs - stamp.ranMs < ageMs)).to.deep.equal([]);
        oldCount += old.length;
      }
      expect(oldCount).to.be.above(1_000);
      expect(shared.read()!.length).to.be.below(4_000);
    });
  }
});
