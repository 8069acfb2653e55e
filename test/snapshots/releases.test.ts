import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { collection } from '../../src/services/collections/index.ts';
import { openFiles } from '../../src/services/files/index.ts';
import { objects, RingObject } from '../../src/services/objects/index.ts';
import { queue } from '../../src/services/queues/index.ts';
import { JOIN, World } from '../support/world.ts';
import { bytesOf, restoredTab } from './world.ts';

class Counter extends RingObject<{ n: number }> {
  static readonly type = 'counter';
  static create = (): { n: number } => ({ n: 0 });
  add(): number {
    return ++this.state.n;
  }
}

/*
 * Each file was written by `backUp` of its release, in that release's simulator, after the writes that the test reads back.
 * Only 56a692f7 has attachments. The files never change.
 */
describe('a snapshot of an earlier release', () => {
  for (const release of ['10975ca3', '56a692f7']) {
    it(`restores whole: ${release}`, () => {
      const bytes = new Uint8Array(readFileSync(new URL(`${release}.tabring`, import.meta.url)));
      const world = new World();
      return world.sim.drive(async () => {
        const ring = await world.sim.join(JOIN, await restoredTab(world.sim, bytes));
        const files = await openFiles(ring);
        const bills = collection<{ id: number; payer: string; receipt?: { id: string } }>(
          ring,
          'bills',
          {
            indexes: { byPayer: ['payer'] },
            ...(release === '56a692f7' && { files: ['receipt'] }),
          },
        );
        const ofBob = await bills.where({ payer: 'bob' }).all();
        assert.deepEqual([await bills.where({}).count(), ofBob.length], [20, 10]);
        const receipt = await bytesOf(files.read((await bills.get(0))!.receipt!.id));
        assert.deepEqual(receipt, new Uint8Array(3_000).fill(7));
        assert.deepEqual(
          [await ring.get('menu'), await ring.set('tags').values()],
          ['soup', ['red']],
        );
        assert.equal(
          await objects(ring, { classes: [Counter] })
            .get(Counter, 'c')
            .add(),
          2,
        );
        const mails: string[] = [];
        queue<string>(ring, 'mails').work(({ body }) => void mails.push(body));
        await world.until(() => mails.join() === 'welcome', 60_000);
      });
    });
  }
});
