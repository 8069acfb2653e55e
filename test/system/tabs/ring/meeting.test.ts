import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { long } from '../../../support/scale.ts';
import { withLab, type Tab } from '../harness.ts';
import { get, openPeer, put, untilCells, withServer } from '../rings.ts';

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
        while (others.length < 4) {
          others.push(await openPeer(there, options, await there.newContext()));
        }
        for (const owner of [founder, ...others.slice(0, 3)]) await untilCells(owner, 1_024);
        await untilCells(others[3]!, 0);

        await others[0]!.close();
        await untilCells(founder, 2_048);
        await there.kill();
        await untilCells(founder, 4_096);
        assert.deepEqual(await Promise.all(KEYS.map(key => get(founder, key))), KEYS);

        await founder.evaluate(() => window.ring!.setRole('host'));
        const later = await lab.launch();
        const pupils: Tab[] = [];
        while (pupils.length < 2) {
          pupils.push(await openPeer(later, options, await later.newContext()));
        }
        for (const pupil of pupils) await untilCells(pupil, 1_024);
        await untilCells(founder, 2_048);
        await later.kill();
        await untilCells(founder, 4_096);
        assert.deepEqual(await Promise.all(KEYS.map(key => get(founder, key))), KEYS);
      }),
  );
});
