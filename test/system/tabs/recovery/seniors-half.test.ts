import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { sleep } from '../../../support/promises.ts';
import { withLab, type Tab } from '../harness.ts';
import { get, openPeer, put, untilPerfect, withServer } from '../rings.ts';
import { long } from '../../../support/scale.ts';

const PATIENCE_MS = 60_000;

function owns(tab: Tab, cellCount: number): Promise<unknown> {
  return tab.waitFor(
    (wanted: number) => {
      const { activeCells, learningCells } = window.ring!.snapshot().replicas;
      return activeCells === wanted && learningCells === 0;
    },
    { arg: cellCount, what: `${tab.name} owns ${cellCount} cells`, timeoutMs: PATIENCE_MS },
  );
}

describe('two browsers, of which the junior is killed', () => {
  long(it)('leaves the senior reading and writing', () =>
    withLab({ signaling: true }, async lab => {
      const here = await lab.launch({ profile: true });
      const there = await lab.launch({ profile: true });
      const senior = await openPeer(here, withServer(lab));
      const junior = await openPeer(there, withServer(lab));
      await untilPerfect([senior, junior]);
      for (const tab of [senior, junior]) await owns(tab, 3_072);
      await put(junior, 'shared', 'before');
      await there.kill();
      await owns(senior, 6_144);
      assert.equal(await get(senior, 'shared'), 'before');
      await put(senior, 'shared', 'after');
      assert.equal(await get(senior, 'shared'), 'after');
      assert.deepEqual(await senior.evaluate(() => window.ring!.waitingFor), []);
    }),
  );
});

describe('two browsers, of which the junior falls silent', () => {
  // In `core/scenario/seniors-half.sim` the senior goes on, and in `runtime/contact-finder` it is not restarted.
  long(it)('leaves the senior running, although the signaling server still lists the junior', () =>
    withLab({ signaling: true }, async lab => {
      const [here, there] = [await lab.launch(), await lab.launch()];
      const senior = await openPeer(here, withServer(lab));
      const junior = await openPeer(there, withServer(lab));
      for (const tab of [senior, junior]) await owns(tab, 3_072);
      await put(junior, 'shared', 'before');
      const incarnation = () => senior.evaluate(() => window.ring!.snapshot().self?.incarnation);
      const before = await incarnation();

      const pids = await there.rendererPids();
      for (const pid of pids) process.kill(pid, 'SIGSTOP');
      try {
        await owns(senior, 6_144);
        await put(senior, 'shared', 'after');
        await sleep(8_000); // It has looked for other rings by then.
        assert.equal(await incarnation(), before);
      } finally {
        for (const pid of pids) process.kill(pid, 'SIGCONT');
      }
      await untilPerfect([senior, junior]);
      assert.equal(await get(junior, 'shared'), 'after');
    }),
  );
});
