import { expect } from 'chai';
import { peerName, RingView } from '../../src/elements/index.ts';
import { sleep } from '../support/promises.ts';
import { restoredStubs } from '../support/stubs.ts';
import { FakeRing } from './fake-ring.ts';
import { randomRefs, randomRing, ringOf } from './fixtures.ts';
import { all, frames, one, Playground, textOf, until, update } from './helpers.ts';

describe('<ring-view> following a ring', () => {
  const page = new Playground();
  const stubs = restoredStubs();

  const follow = (ring: FakeRing) => page.show(new RingView(), { ring: ring.asTabring });

  const surveys = (ring: FakeRing): number => ring.calls.filter(call => call === 'survey').length;
  const snapshots = (ring: FakeRing): number =>
    ring.calls.filter(call => call === 'snapshot').length;

  it('says that it is waiting as long as it has no ring', async () => {
    const view = await page.show(new RingView());
    expect(textOf(one(view, '.centre'))).to.include('No ring');
    expect(all(view, '[role=option]')).to.have.length(0);
  });

  it('shows changes of the ring, taking one snapshot per frame however many there are', async () => {
    const ring = new FakeRing(randomRing(5));
    const view = await follow(ring);
    await frames();
    const before = snapshots(ring);
    for (let i = 0; i < 50; i++) ring.change(randomRing(6));
    await until(() => all(view, '[role=option]').length === 6, 'six peers');
    expect(snapshots(ring) - before).to.be.at.most(2);
  });

  it('stops listening and asking when it is removed, and begins again when it is back', async () => {
    const ring = new FakeRing();
    const view = await follow(ring);
    expect(ring.listenerCount).to.be.above(0);
    await until(() => surveys(ring) > 0, 'a survey');
    view.remove();
    await Promise.resolve(); // A move within the page would be over by now.
    expect(ring.listenerCount).to.equal(0);
    const before = surveys(ring);
    ring.change(randomRing(7));
    await sleep(600);
    expect(surveys(ring)).to.equal(before);
    page.add(view);
    expect(ring.listenerCount).to.be.above(0);
    await until(() => all(view, '[role=option]').length === 7, 'what happened meanwhile');
    await until(() => surveys(ring) > before, 'surveys again');
  });

  it('lets go of one ring when it is given another', async () => {
    const [first, second] = [new FakeRing(randomRing(5)), new FakeRing(randomRing(7))];
    const view = await follow(first);
    view.ring = second.asTabring;
    await until(() => all(view, '[role=option]').length === 7, 'the second ring');
    expect(first.listenerCount).to.equal(0);
    await update(view, { ring: undefined });
    expect(second.listenerCount).to.equal(0);
    expect(all(view, '[role=option]')).to.have.length(0);
  });

  it('asks round the ring at once when its neighbours change, and never twice at a time', async () => {
    const ring = new FakeRing(randomRing(5));
    let open = (): void => {};
    ring.surveyGate = new Promise(resolve => (open = resolve));
    await follow(ring);
    await until(() => surveys(ring) === 1, 'the first survey');
    for (let seed = 1; seed < 10; seed++) {
      ring.change(randomRing(5, { seed }));
      await frames();
    }
    await sleep(600); // Time for a hasty second one.
    expect(surveys(ring)).to.equal(1);
    ring.surveyGate = Promise.resolve();
    open();
    await until(() => surveys(ring) >= 2, 'the one that was asked for meanwhile');
    expect(ring.surveysUnderWayMax).to.equal(1);
  });

  it('does not answer its own survey’s changes with another survey at once', async () => {
    const ring = new FakeRing(randomRing(5));
    await follow(ring);
    await until(() => surveys(ring) >= 1, 'the first survey');
    await sleep(500); // Time for a hasty second one.
    const before = surveys(ring);
    for (let i = 0; i < 5; i++) {
      const items = ring.state.replicas.items + 1;
      ring.change({ ...ring.state, replicas: { ...ring.state.replicas, items } });
      await frames();
    }
    await sleep(500);
    expect(surveys(ring)).to.equal(before);
  });

  it('asks nothing while it is not displayed', async () => {
    const ring = new FakeRing();
    await page.show(new RingView(), { ring: ring.asTabring, hidden: true });
    await sleep(300);
    expect(surveys(ring)).to.equal(0);
  });

  it('marks the replicas of its key, and forgets them with the key', async () => {
    const ring = new FakeRing(randomRing(9));
    const view = await follow(ring);
    view.key = 'greeting';
    await until(() => all(view, 'svg.ring .pin').length === 4, 'four pins');
    await update(view, { key: '' });
    expect(all(view, 'svg.ring .pin')).to.have.length(0);
  });

  it('tells politely who comes and goes, and how many there are', async () => {
    const refs = randomRefs(5, 5);
    const ring = new FakeRing(ringOf(refs));
    const view = await follow(ring);
    const status = one(view, '[role=status]');
    await until(() => textOf(status) === '5 peers on the ring.', 'the first count');
    ring.change(ringOf(refs.slice(0, 4)));
    const name = peerName(refs[4]!.peer);
    await until(() => textOf(status) === `Peer ${name} left. 4 peers on the ring.`, 'who left');
    ring.change(ringOf(refs.slice(0, 2)));
    await until(() => textOf(status) === '2 peers left. 2 peers on the ring.', 'how many left');
    ring.change(ringOf(refs.slice(0, 3)));
    const back = peerName(refs[2]!.peer);
    await until(() => textOf(status) === `Peer ${back} joined. 3 peers on the ring.`, 'who came');
  });

  it('tells of suspicions, of those that are taken back, and of merges', async () => {
    const ring = new FakeRing(randomRing(5));
    const view = await follow(ring);
    const status = one(view, '[role=status]');
    await until(() => textOf(status) === '5 peers on the ring.', 'the first count');
    const calm = ring.state;
    const { peer } = calm.members[1]!.ref;
    const name = peerName(peer);
    ring.change({ ...calm, suspected: [peer] });
    await until(() => textOf(status).includes(`Peer ${name} is suspected.`), 'the suspicion');
    ring.change(calm);
    await until(() => textOf(status).includes(`Peer ${name} is responding again.`), 'its end');
    ring.change({ ...calm, merging: { with: calm.members[2]!.ref, sinceMs: 0 } });
    await until(() => textOf(status).includes('A merge with another ring has begun.'), 'a merge');
    ring.change(calm);
    await until(() => textOf(status).includes('The merge has finished.'), 'its end');
  });

  it('does not take the first survey for arrivals', async () => {
    const refs = randomRefs(9, 9);
    const ring = new FakeRing({ ...ringOf(refs), members: [] });
    const view = await follow(ring);
    const status = one(view, '[role=status]');
    await until(() => textOf(status).endsWith('on the ring.'), 'the first count');
    ring.change(ringOf(refs));
    await until(() => textOf(status) === '9 peers on the ring.', 'the surveyed count');
  });

  it('moves peers round the circle when somebody comes, unless less motion is wished', async () => {
    const original = window.matchMedia;
    let nowMs = 0;
    const refs = randomRefs(40, 40);
    const transformsAfterJoin = async (isReduced: boolean): Promise<Set<string>> => {
      stubs.replace(window, 'matchMedia', query =>
        Object.defineProperty(original.call(window, query), 'matches', { value: isReduced }),
      );
      const ring = new FakeRing(ringOf(refs.filter((_, i) => i !== 20)));
      const view = await follow(ring);
      await frames();
      ring.change(ringOf(refs));
      const seen = new Set<string>();
      for (let i = 0; i < 14; i++) {
        nowMs += 50;
        await frames();
        const [option] = all<SVGElement>(view, `[data-peer="${refs[19]!.peer}"]`);
        seen.add(option!.getAttribute('transform')!);
      }
      view.remove();
      return seen;
    };
    stubs.replace(performance, 'now', () => nowMs); // However slow the machine is.
    expect((await transformsAfterJoin(false)).size, 'places on the way').to.be.above(2);
    expect((await transformsAfterJoin(true)).size, 'with less motion').to.be.at.most(2);
  });
});
