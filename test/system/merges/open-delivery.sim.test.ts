import { expect } from 'chai';
import { parseRowRecord } from '../../../src/core/replication/lineage/changes/records.ts';
import type { Tabring } from '../../../src/index.ts';
import { collection } from '../../../src/services/collections/index.ts';
import type { PeerMessage } from '../../../src/simulation/index.ts';
import { People } from './people.ts';

const listOf = (ring: Tabring) => collection(ring, 'list');

describe('a continuation that begins during a merge (simulated)', function () {
  this.timeout(120_000);

  it("does not pass half of a row's move on as a deletion", () => {
    /** While it is set, the parts that insert rows do not arrive. Nor does a key, so the delivery stays open. */
    let isHalved = false;
    const tamper = (_: unknown, __: unknown, message: PeerMessage): PeerMessage | null => {
      if (!isHalved || message.type !== 'lineage.exchange') return message;
      if (message.reads.includes('key')) return null;
      const isInsertion = ({ key, value }: { key: string; value?: Uint8Array | null }): boolean =>
        key.includes('tabring/changes') && parseRowRecord(value ?? null)?.before === null;
      const commits = message.commits.map(items =>
        items.map(item => (isInsertion(item) ? { ...item, value: null } : item)),
      );
      return { ...message, commits };
    };
    const people = new People({ tamper });
    const ids = (from: number) => Array.from({ length: 130 }, (_, at) => ({ id: 2 * at + from }));
    return people.play(async () => {
      await listOf(await people.come('ann')).insertAll(ids(0));
      for (const who of ['bob', 'cem', 'dia']) await people.come(who);
      await people.crash('ann', 'bob', 'cem', 'dia');
      await people.continueAlone('bob', ring =>
        Promise.all([listOf(ring).insertAll(ids(1)), ring.put('key', 'new')]),
      );
      isHalved = true;
      for (const who of ['ann', 'cem', 'dia', 'bob']) await people.come(who);
      await people.crash('ann', 'bob', 'cem', 'dia');
      isHalved = false;
      await people.continueAlone('cem', async () => {});
      const ann = await people.come('ann');
      await people.come('dia');
      await people.returnTo(ann, 'cem');
      await people.come('bob');
      await people.sim.sleep(30_000);
      expect(await listOf(ann).where({}).count()).to.equal(260);
    });
  });
});
