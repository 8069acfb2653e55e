import { expect } from 'chai';
import type { PeerId } from '../../../src/core/kernel/machine.ts';
import { LifeLocks } from '../../../src/runtime/lifecycle/life-locks.ts';

let number = 0;

/** Two pages of one profile, in one network of their own. */
function pages(): [LifeLocks, LifeLocks] {
  const network = `life ${number++}`;
  return [new LifeLocks(navigator.locks, network), new LifeLocks(navigator.locks, network)];
}

const run = { peer: 'a' as PeerId, incarnation: 1 };

/** Until the browser has answered what was asked of it before. */
async function settled(): Promise<void> {
  for (let i = 0; i < 5; i++) await navigator.locks.query();
}

function callback(): { promise: Promise<void>; call(): void; count: number } {
  let resolve = (): void => undefined;
  const promise = new Promise<void>(done => (resolve = done));
  const self = {
    promise,
    count: 0,
    call: () => {
      self.count += 1;
      resolve();
    },
  };
  return self;
}

describe('LifeLocks', () => {
  it('tell every watcher when the run that it watches is over', async () => {
    const [one, other] = pages();
    const third = new LifeLocks(navigator.locks, `life ${number - 1}`);
    await one.hold(run);
    const [seen, alsoSeen] = [callback(), callback()];
    other.watch(run, seen.call);
    third.watch(run, alsoSeen.call);
    await settled();
    expect([seen.count, alsoSeen.count]).to.deep.equal([0, 0]);
    one.close();
    await Promise.all([seen.promise, alsoSeen.promise]);
    other.close();
    third.close();
  });

  it('tell who is here, and watchers that they will hear of the end', async () => {
    const [one, other] = pages();
    const [over, held] = [callback(), callback()];
    expect(await other.isHere(run.peer)).to.equal(false);
    await one.hold(run);
    expect(await other.isHere(run.peer)).to.equal(true);
    expect(await other.isHere('b' as PeerId)).to.equal(false);
    other.watch(run, over.call, held.call);
    await held.promise;
    expect(over.count).to.equal(0);
    one.close();
    await over.promise;
    expect(await other.isHere(run.peer)).to.equal(false);
    other.close();
  });

  it('say nothing of a peer that never held a lock here', async () => {
    const [one, other] = pages();
    const seen = callback();
    other.watch(run, seen.call);
    await settled();
    await one.hold(run);
    one.close();
    await settled();
    expect(seen.count).to.equal(0);
    other.close();
  });

  it('tell runs of one peer apart', async () => {
    const [one, other] = pages();
    await one.hold(run);
    const seen = callback();
    other.watch({ ...run, incarnation: 2 }, seen.call);
    await settled();
    one.close();
    await settled();
    expect(seen.count).to.equal(0);
    other.close();
  });

  it('say nothing any more once a watch has ended', async () => {
    const [one, other] = pages();
    await one.hold(run);
    const seen = callback();
    other.watch(run, seen.call);
    await settled();
    other.unwatch(run.peer);
    one.close();
    await settled();
    expect(seen.count).to.equal(0);
    other.close();
  });

  it('do nothing where there are no locks', async () => {
    const none = new LifeLocks(null, 'none');
    await none.hold(run);
    none.watch(run, () => expect.fail('nobody can tell'));
    none.close();
  });
});
