import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { long } from '../../../support/scale.ts';
import { OLD, withRelease } from '../../releases/page.ts';
import type {} from '../pages/ring.ts';
import { openJoined, openPeer, untilPerfect } from '../rings.ts';

describe('the hooks in a ring with a tab of release 0.2.0', () => {
  long(it)('get sizes, versions and members from the old tab, and notice when it closes', () =>
    withRelease('9cdab27', { profile: true }, async browser => {
      const old = await openJoined(browser, OLD);
      // As a guest it holds no replicas, so all answers about data come from the old tab.
      const tab = await openPeer(browser, { role: 'guest' });
      await untilPerfect([old, tab]);
      const oldId = await old.evaluate(async () => {
        const ring = window.ring!;
        ring.group('room').on('message', () => window.lines.push('a publication'));
        await ring.group('room').join();
        await ring.put('count', 1);
        return ring.id;
      });
      const found = await tab.evaluate(async () => {
        const ring = window.ring!;
        const { version } = await ring.getVersioned('count');
        await ring.transaction(tx => {
          tx.assume('count', version);
          tx.put('count', 2);
          tx.partition('log').put('a', 'first');
          tx.partition('log').put('b', 'second');
        });
        const size = await ring.partition('log').size();
        return { size, members: await ring.group('room').members() };
      });
      assert.deepEqual(found, { size: { rows: 2, bytes: 17 }, members: [oldId] });
      assert.equal(await old.evaluate(() => window.ring!.get<number>('count')), 2);

      await tab.evaluate(id => {
        window.ring!.watchPeer(id, ({ state }) => window.lines.push(state));
      }, oldId);
      await tab.waitFor(() => window.lines.includes('alive'));
      assert.deepEqual(await old.evaluate(() => window.lines), [], 'no check reaches its listener');
      await old.close();
      await tab.waitFor(() => window.lines.includes('gone'));
    }),
  );
});
