import { expect } from 'chai';
import { iceServersOf } from '../../../src/api/platform/ice-servers.ts';
import { IceCache, type IceLease } from '../../../src/runtime/bootstrap/ice-cache.ts';
import { Deferred } from '../../../src/runtime/wait.ts';
import { StillClock } from '../still-clock.ts';
import { sleep } from '../../support/promises.ts';

const servers = (name: string): RTCIceServer[] => [{ urls: `stun:${name}` }];
const lease = (name: string): IceLease => ({
  iceServers: servers(name),
  renewMs: 50_000,
  validMs: 90_000,
});

/** A cache that holds the lease "old", with loads that the test settles. */
function setUp() {
  const world = { nowMs: 1e6, loads: [] as Deferred<IceLease>[], errors: [] as unknown[] };
  const clock = new StillClock();
  const cache = new IceCache({
    load: () => world.loads[world.loads.push(new Deferred()) - 1]!.reached,
    clock,
    waitMs: 1_000,
    onError: error => world.errors.push(error),
    now: () => world.nowMs,
  });
  cache.set(lease('old'));
  return { world, clock, cache };
}

describe('IceCache', () => {
  it('renews valid credentials in the background', async () => {
    const { world, cache } = setUp();
    expect(await cache.get()).to.deep.equal(servers('old'));
    expect(world.loads).to.have.lengthOf(0);
    world.nowMs += 60_000;
    expect(await cache.get()).to.deep.equal(servers('old'));
    world.loads[0]!.reach(lease('new'));
    await sleep(0);
    expect(await cache.get()).to.deep.equal(servers('new'));
  });

  for (const [when, jumpMs] of [
    ['after a long sleep', 100_000],
    ['after the clock was set back', -1],
  ] as const) {
    it(`makes all links wait for one load ${when}`, async () => {
      const { world, cache } = setUp();
      world.nowMs += jumpMs;
      const both = Promise.all([cache.get(), cache.get()]);
      expect(world.loads).to.have.lengthOf(1);
      world.loads[0]!.reach(lease('new'));
      expect(await both).to.deep.equal([servers('new'), servers('new')]);
    });
  }

  it('gives the last list if loading is slow, and keeps the late result', async () => {
    const { world, clock, cache } = setUp();
    world.nowMs += 100_000;
    const waiting = cache.get();
    clock.ring();
    expect(await waiting).to.deep.equal(servers('old'));
    world.loads[0]!.reach(lease('new'));
    expect(await cache.get()).to.deep.equal(servers('new'));
  });

  it('reports an outage once, delays no link during it, and recovers', async () => {
    const { world, cache } = setUp();
    world.nowMs += 100_000;
    const waiting = cache.get();
    world.loads[0]!.fail('first');
    expect(await waiting).to.deep.equal(servers('old'));
    await cache.get();
    expect(world.loads, 'no attempt right after a failure').to.have.lengthOf(1);
    for (const settle of [
      () => world.loads[1]!.fail('second'),
      () => world.loads[2]!.reach(lease('new')),
    ]) {
      world.nowMs += 5_000;
      expect(await cache.get()).to.deep.equal(servers('old'));
      settle();
      await sleep(0);
    }
    expect(await cache.get()).to.deep.equal(servers('new'));
    expect([world.errors, cache.failure]).to.deep.equal([['first'], undefined]);
  });
});

describe('an iceServers function', () => {
  const mistakes: [() => unknown, string][] = [
    [() => ({ iceServers: [] }), 'must be an array'],
    [() => [{ urls: 'turn:127.0.0.1' }], 'the browser rejected iceServers'],
    [() => JSON.parse('<html>'), 'the iceServers function failed'],
  ];
  for (const [option, message] of mistakes) {
    it(`is reported with "${message}", and links go on without servers`, async () => {
      const errors: Error[] = [];
      const cache = iceServersOf(option as () => [], error => errors.push(error)) as IceCache;
      expect(await cache.get()).to.deep.equal([]);
      expect(errors.join()).to.include(message);
    });
  }
});
