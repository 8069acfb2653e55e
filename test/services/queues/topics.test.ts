import { expect } from 'chai';
import { topic } from '../../../src/services/queues/index.ts';
import { codeOf, drained, range, withTabs } from './world.ts';

describe('a topic', () => {
  it('delivers to each matching subscription once and in order, in few commits', () =>
    withTabs(3, async ([a, b], sim) => {
      const alerts = topic<number>(a, 'alerts');
      const none = { stored: [], duplicate: [], dropped: [] };
      expect(await alerts.publish('fire/1', -1)).to.deep.equal(none);
      const pager = await topic<number>(b, 'alerts').subscribe('pager', {
        prefix: 'fire/',
        lanes: 2,
      });
      const archive = await alerts.subscribe('archive');
      const seen: string[] = [];
      pager.work(({ subject, body }) => seen.push(`${subject} ${body}`));
      const before = a.metrics().calls.normal.writes.started;
      const subjectOf = (i: number) => (i % 2 === 0 ? 'fire/1' : 'water/1');
      const results = await Promise.all(
        range(200).map(i => alerts.publish(subjectOf(i), i, { key: 'k' })),
      );
      expect(a.metrics().calls.normal.writes.started - before).to.equal(1);
      expect(results.slice(0, 2).map(({ stored }) => stored)).to.deep.equal([
        ['archive', 'pager'],
        ['archive'],
      ]);
      await drained(sim, pager);
      expect(seen).to.deep.equal(range(100).map(i => `fire/1 ${2 * i}`));
      await alerts.publish('water/2', 1, { id: 'once' });
      expect((await alerts.publish('water/2', 1, { id: 'once' })).duplicate).to.deep.equal([
        'archive',
      ]);
      expect(await archive.stats()).to.include({ waiting: 201 });
    }));

  it('publishes with a transaction, or not at all', () =>
    withTabs(1, async ([ring]) => {
      const alerts = topic(ring, 'alerts');
      const all = await alerts.subscribe('all');
      const publish = (shouldFail: boolean) =>
        ring.transaction(async tx => {
          await alerts.in(tx).publish('fire', 1);
          if (shouldFail) throw new Error('no');
        });
      await Promise.allSettled([publish(true), publish(false)]);
      expect(await all.stats()).to.include({ waiting: 1 });
    }));

  it('is held up by a full subscription, unless that is droppable', () =>
    withTabs(1, async ([ring]) => {
      const alerts = topic(ring, 'alerts');
      const strict = await alerts.subscribe('strict', { capacity: 131_072 });
      const lossy = await alerts.subscribe('lossy', { capacity: 65_536, isDroppable: true });
      const roomy = await alerts.subscribe('roomy');
      const publish = () => alerts.publish('fire', 'x'.repeat(20_000), { timeoutMs: 2_000 });
      const dropped: number[] = [];
      for (const _ of range(7)) dropped.push((await publish()).dropped.length);
      expect(dropped).to.deep.equal([0, 0, 1, 1, 1, 1, 1]);
      expect(await codeOf(publish())).to.equal('busy');
      const counts = await Promise.all([strict, lossy, roomy].map(one => one.stats()));
      expect(counts.map(({ waiting }) => waiting)).to.deep.equal([7, 2, 7]);
      await strict.delete();
      expect((await publish()).stored).to.deep.equal(['roomy']);
    }));

  it('has at most 32 subscriptions, and serves them all with the largest messages', () =>
    withTabs(1, async ([ring]) => {
      const alerts = topic(ring, 'alerts');
      for (const i of range(32)) await alerts.subscribe(`s${i}`);
      expect(await codeOf(alerts.subscribe('more'))).to.equal('busy');
      const first = await alerts.subscribe('s0', { prefix: 'fire' });
      await Promise.all(range(3).map(() => alerts.publish('fire', new Uint8Array(32_000))));
      expect(await first.stats()).to.include({ waiting: 3 });
      await alerts.unsubscribe('s1');
      const [s0, s10, ...rest] = await alerts.subscriptions();
      expect(s0).to.deep.equal({ name: 's0', prefix: 'fire', isDroppable: false });
      expect([s10!.name, rest.length]).to.deep.equal(['s10', 29]);
    }));
});
