import { expect } from 'chai';
import type { Id } from '../../src/core/kernel/identifier.ts';
import { BEAT_MS } from '../../src/core/kernel/beat.ts';
import type { Clock } from '../../src/runtime/clock.ts';
import { PeerDriver, type DriverOptions } from '../../src/runtime/driver.ts';
import { LifeLocks } from '../../src/runtime/lifecycle/life-locks.ts';
import { negotiateSimplePeer } from '../../src/runtime/link/simple-peer-link.ts';
import { MemoryDisk, MemoryStore } from '../../src/runtime/store/memory-store.ts';
import { sleep } from '../support/promises.ts';
import { StillClock } from './still-clock.ts';

const drivers: PeerDriver[] = [];

/** Timers that never fire: the tests give the peer its inputs. */
const STILL: Clock = { now: () => 0, after: () => () => undefined };

/** A peer that founded a ring of one, on a disk that others can open as well. */
async function setUp(options: Partial<Pick<DriverOptions, 'clock' | 'config'>> = {}) {
  const disk = new MemoryDisk();
  const store = new MemoryStore(disk);
  const told: string[] = [];
  const wall = { ms: 1_000 };
  const image = await store.open();
  const driver = new PeerDriver({
    network: 'test',
    store,
    image,
    clock: STILL,
    iceServers: [],
    negotiate: (_, options) => negotiateSimplePeer({ ...options, iceServers: [] }),
    life: new LifeLocks(null, 'test'),
    wallMs: () => wall.ms,
    onEvent: () => {},
    onStoreFull: error => told.push(error.code),
    onStoreRoom: () => told.push('room'),
    onStoreLost: error => told.push(`lost: ${error.code}`),
    onFatal: error => told.push(`fatal: ${error.code}`),
    ...options,
  });
  const terms = { degree: 1, slotCount: 16, founder: image.peer, foundedAtMs: 1 };
  driver.step({ type: 'command', command: { type: 'found', terms, position: 5 as Id } });
  await sleep(0);
  drivers.push(driver);
  return { driver, disk, store, told, wall };
}

function get(driver: PeerDriver) {
  return driver.call({ type: 'get', key: 'a', isLocal: true }, 1_000);
}

describe('PeerDriver after a pause', () => {
  afterEach(() => drivers.splice(0).forEach(driver => driver.stop()));

  it('goes on when the store is still its own', async () => {
    const { driver, told, wall } = await setUp();
    wall.ms += 2_500;
    expect(await get(driver)).to.have.property('type', 'value');
    expect(driver.peer.counters.get('driver.stalled')).to.equal(1);
    expect(told).to.deep.equal([]);
  });

  it('does not ask the store as long as its steps follow each other', async () => {
    const { driver, wall } = await setUp();
    for (let i = 0; i < 5; i++) {
      wall.ms += 1_900;
      expect(await get(driver)).to.have.property('type', 'value');
    }
    expect(driver.peer.counters.get('driver.stalled')).to.equal(undefined);
  });

  it('says nothing any more when somebody else has opened the store meanwhile', async () => {
    const { driver, disk, told, wall } = await setUp();
    await new MemoryStore(disk).open();
    wall.ms += 2_500;
    expect(await get(driver)).to.equal('notBegun');
    expect(told).to.deep.equal(['fatal: superseded']);
    expect(driver.isStopped).to.equal(true);
  });

  it('takes what came while it asked in order, and once', async () => {
    const { driver, wall } = await setUp();
    wall.ms += 2_500;
    const order: string[] = [];
    const calls = ['one', 'two', 'three'].map(async name => {
      await get(driver);
      order.push(name);
    });
    await Promise.all(calls);
    expect(order).to.deep.equal(['one', 'two', 'three']);
    expect(driver.peer.counters.get('driver.stalled')).to.equal(1);
  });

  /** The number of checks of the store for a call that reaches a resting peer after this gap. */
  async function checksAfterRest(gapMs: number, config: DriverOptions['config']): Promise<number> {
    let nowMs = 0;
    const clock = Object.assign(new StillClock(), { now: () => nowMs });
    const { driver, wall } = await setUp({ clock, ...(config && { config }) });
    for (let second = 0; second < 60 && !driver.peer.isResting; second++) {
      nowMs += 1_000;
      wall.ms += 1_000;
      clock.ring();
      await sleep(0);
    }
    expect(driver.peer.isResting).to.equal(true);

    wall.ms += gapMs;
    expect(await get(driver)).to.have.property('type', 'value');
    return driver.peer.counters.get('driver.stalled') ?? 0;
  }

  it('asks the store after a beat of rest, unless a fence makes that check', async () => {
    const fenced: DriverOptions['config'] = { fence: effects => effects };
    expect(await checksAfterRest(BEAT_MS, undefined)).to.equal(1);
    expect(await checksAfterRest(BEAT_MS, fenced)).to.equal(0);
    expect(await checksAfterRest(2 * BEAT_MS, fenced)).to.equal(1);
  });

  it('goes on after a long one, too', async () => {
    const { driver, told, wall } = await setUp();
    wall.ms += 60_000;
    expect(await get(driver)).to.have.property('type', 'value');
    expect(told).to.deep.equal([]);
  });

  it('says goodbye all the same', async () => {
    const { driver, wall } = await setUp();
    wall.ms += 60_000;
    driver.goodbye();
    expect(driver.peer.ring.state.standing).to.equal('gone');
  });

  it('comes back as after a crash when the store does not answer', async () => {
    const { driver, store, told, wall } = await setUp();
    await store.close();
    wall.ms += 2_500;
    const call = get(driver);
    await sleep(0);
    expect(told).to.deep.equal(['lost: store-failed']);
    driver.stop();
    expect(await call).to.equal('notBegun');
  });
});
