import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { KEY_COUNT, long } from '../../support/scale.ts';
import { withLab, type Tab } from './harness.ts';
import { putAll, readAll } from './many-keys.ts';
import { openRing, untilPerfect, withServer } from './rings.ts';

/**
 * Where two owners of four are killed a key can be read when one of them is back in another tab. That
 * takes seconds, and more than a call waits by default when two cores have to run all of it.
 */
const PATIENCE_MS = 30_000;

describe('tabs of two profiles', () => {
  long(it)(
    'lose nothing when one of four is killed in each, nor when all are, and one of each comes back',
    () =>
      withLab({ signaling: true }, async lab => {
        // A profile is a browser of its own: what a context keeps is gone with its last tab.
        const browsers = [await lab.launch({ profile: true }), await lab.launch({ profile: true })];
        const groups: Tab[][] = [];
        for (const browser of browsers) groups.push(await openRing(browser, 4, withServer(lab)));
        const [here, there] = groups as [Tab[], Tab[]];
        await untilPerfect([...here, ...there], 60_000);
        await putAll(here[0]!);
        await Promise.all([here.pop()!.kill(), there.pop()!.kill()]);
        for (const tab of [here[0]!, there[0]!]) {
          const { wrong, ms } = await readAll(tab, PATIENCE_MS);
          console.log(
            `${tab.name}: ${KEY_COUNT} keys were read within ${ms} ms, two of eight killed`,
          );
          assert.deepEqual(wrong, []);
        }
        await Promise.all([...here, ...there].map(tab => tab.kill()));
        const opened = await Promise.all(
          browsers.map(browser => openRing(browser, 1, withServer(lab))),
        );
        for (const [tab] of opened) {
          const { wrong, ms } = await readAll(tab!, PATIENCE_MS);
          console.log(
            `${tab!.name}: ${KEY_COUNT} keys were read within ${ms} ms, all having been away`,
          );
          assert.deepEqual(wrong, []);
        }
      }),
  );
});
