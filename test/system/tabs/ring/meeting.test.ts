import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { long } from '../../../support/scale.ts';
import { withLab, type Tab } from '../harness.ts';
import { get, openPeer, put, untilCells, untilShare, withServer } from '../rings.ts';

const KEYS = Array.from({ length: 20 }, (_, i) => `k${i}`);

describe('a meeting of real browsers with the default placement', () => {
  long(it)(
    'leaves the founder working when the others close a tab or vanish, and a host when all vanish',
    () =>
      withLab({ signaling: true }, async lab => {
        const options = { ...withServer(lab), role: 'member' };
        const [here, there] = [await lab.launch(), await lab.launch()];
        const founder = await openPeer(here, options);
        await Promise.all(KEYS.map(key => put(founder, key, key)));
        const others: Tab[] = [];
        while (others.length < 6) {
          others.push(await openPeer(there, options, await there.newContext()));
        }
        for (const owner of [founder, ...others.slice(0, 5)]) await untilCells(owner, 1_024);
        await untilCells(others[5]!, 0);

        // Three of seven are left, so the network is running out.
        for (const other of others.slice(2)) await other.close();
        await untilShare(founder, 1 / 2);
        await there.kill();
        await untilShare(founder, 1);
        assert.deepEqual(await Promise.all(KEYS.map(key => get(founder, key))), KEYS);

        await founder.evaluate(() => window.ring!.setRole('host'));
        const later = await lab.launch();
        const pupils: Tab[] = [];
        while (pupils.length < 3) {
          pupils.push(await openPeer(later, options, await later.newContext()));
        }
        for (const pupil of pupils) await untilCells(pupil, 1_024);
        await untilShare(founder, 1 / 2);
        await later.kill();
        await untilShare(founder, 1);
        assert.deepEqual(await Promise.all(KEYS.map(key => get(founder, key))), KEYS);
      }),
  );
});
