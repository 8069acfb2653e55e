import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { KEY_COUNT, long } from '../../../support/scale.ts';
import { withLab, type Tab } from '../harness.ts';
import { putAll, readAll } from '../many-keys.ts';
import { holderFirst, openRing, untilPerfect, withServer } from '../rings.ts';

/**
 * When both holders are killed, a key can be read once other tabs have adopted them. That
 * takes seconds, and more than a call waits by default when two cores have to run all of it.
 */
const PATIENCE_MS = 30_000;

describe('tabs of two profiles', () => {
  long(it)(
    'lose nothing when the holder is killed in each, nor when all are, and one of each comes back',
    () =>
      withLab({ signaling: true }, async lab => {
        // A profile is a browser of its own: what a context keeps is gone with its last tab.
        const browsers = [await lab.launch({ profile: true }), await lab.launch({ profile: true })];
        const groups: Tab[][] = [];
        for (const browser of browsers) groups.push(await openRing(browser, 4, withServer(lab)));
        await untilPerfect(groups.flat(), 60_000);
        const [here, there] = (await Promise.all(groups.map(holderFirst))) as [Tab[], Tab[]];
        await putAll(here[0]!);
        await Promise.all([here.shift()!.kill(), there.shift()!.kill()]);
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
