import { expect } from 'chai';
import { parseRowRecord } from '../../../src/core/replication/lineage/changes/records.ts';
import type { Tabring } from '../../../src/index.ts';
import { collection } from '../../../src/services/collections/index.ts';
import type { PeerMessage } from '../../../src/simulation/index.ts';
import { EPOCH_MS } from '../../support/storm.ts';
import { idsIn, People } from './people.ts';

const listOf = (ring: Tabring) => collection(ring, 'list');

describe('a change that can arrive by two routes (simulated)', function () {
  this.timeout(120_000);

  it('does not bring back a row that two networks have got from the one that they replace', () => {
    const people = new People({ epochMs: EPOCH_MS });
    return people.play(async () => {
      const first = await people.come('ann');
      await people.come('bob');
      await listOf(first).insert({ id: 'milk' });
      await people.go('bob');
      await listOf(first).insert({ id: 'tea' });
      await people.go('ann');
      const bob = await people.come('bob');
      await bob.continueWithout({ forGood: true });
      // No tab opens the list, so the insertion waits in both of Bob's networks.
      await people.returnTo(bob, 'ann');
      for (const who of ['cem', 'dia']) await people.come(who);
      await people.crash('ann', 'bob', 'cem', 'dia');
      const deleteTea = async (ring: Tabring) =>
        expect(await listOf(ring).delete('tea')).to.equal(true);
      await people.continueAlone('bob', deleteTea, true);
      const ann = await people.come('ann');
      for (const who of ['cem', 'dia']) await people.come(who);
      expect(await idsIn(listOf(ann))).to.deep.equal(['milk', 'tea']);
      const last = await people.come('bob');
      await people.until(() => ann.lineage.id === last.lineage.id, 60_000);
      expect(await idsIn(listOf(last))).to.deep.equal(['milk']);
    });
  });

  it('keeps a deletion if a later founder meets the continuation in an interrupted merge', () => {
    let isDropped = false;
    const tamper = (_: unknown, __: unknown, message: PeerMessage): PeerMessage | null =>
      isDropped && message.type === 'lineage.exchange' && message.commits.length > 0
        ? null
        : message;
    const people = new People({ hasManyFounders: true, tamper });
    const { sim } = people;
    return people.play(async () => {
      await (await people.come('ann')).put('key', 'old');
      await people.come('bob');
      await people.crash('ann', 'bob');
      await people.continueAlone('bob', ring => ring.delete('key'));
      isDropped = true;
      await people.come('ann');
      const bob = await people.come('bob');
      await people.until(() => sim.tabOf(bob).peer?.keeper?.isClosing);
      await people.crash('ann', 'bob');
      isDropped = false;
      const eve = await people.come('eve');
      await people.come('bob');
      await sim.sleep(30_000);
      const ann = await people.come('ann');
      await people.until(() => eve.lineage.id === ann.lineage.id, 120_000);
      await sim.sleep(15_000);
      expect(await ann.get('key')).to.equal(undefined);
    });
  });

  it('does not count half of a move as a deletion when its delivery ends elsewhere', () => {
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
