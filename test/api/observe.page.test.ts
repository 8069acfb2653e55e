import { expect } from 'chai';
import { type Tabring, TabringError, type Value } from '../../src/index.ts';
import { Observations } from '../../src/api/data/observation.ts';
import { encode } from '../../src/core/kernel/codec.ts';
import type { PeerId } from '../../src/core/kernel/machine.ts';
import { sleep, until } from '../support/promises.ts';
import { join, leaveAll, pair } from './rings.ts';

function expectThrow(act: () => unknown, code: string): void {
  expect(act).to.throw(TabringError).with.property('code', code);
}

/** What an observer is told. `told` waits for so many changes. */
function watch(ring: Tabring, key: string, options: { signal?: AbortSignal } = {}) {
  const seen: { value: Value | undefined; version: number; isGap: boolean }[] = [];
  const stop = ring.observe(
    key,
    (value, version, { isGap }) => seen.push({ value, version, isGap }),
    options,
  );
  const told = (count: number) => until(() => seen.length >= count);
  return { seen, stop, told, values: () => seen.map(({ value }) => value) };
}

describe('observing in one page', function () {
  this.timeout(30_000);
  afterEach(leaveAll);

  it('tells what is there, then every change in order, whoever wrote it', async () => {
    const [a, b] = await pair();
    await a.put('greeting', { text: 'hello' });
    const byA = watch(a, 'greeting');
    const byB = watch(b, 'greeting');
    await byA.told(1);
    await byB.told(1);
    const big = new Uint8Array(200_000).fill(7);
    for (const value of [1, big, null]) await (value === 1 ? a : b).put('greeting', value);
    await b.delete('greeting');
    await a.put('greeting', 'again');
    const expected = [{ text: 'hello' }, 1, big, null, undefined, 'again'];
    for (const { seen, told, values } of [byA, byB]) {
      await told(expected.length);
      expect(values()).to.deep.equal(expected);
      expect(seen.map(({ version }) => version)).to.deep.equal([1, 2, 3, 4, 5, 6]);
      expect(seen.some(({ isGap }) => isGap)).to.equal(false);
    }
  });

  it('tells nothing of a key that was never written, until it is', async () => {
    const ring = await join();
    const { values, told } = watch(ring, 'later');
    await ring.put('other', 1);
    expect(values()).to.deep.equal([]);
    await ring.put('later', 2);
    await told(1);
    expect(values()).to.deep.equal([2]);
  });

  it('stops when told so, by either way, and not for others', async () => {
    const ring = await join();
    const control = new AbortController();
    const first = watch(ring, 'key');
    const second = watch(ring, 'key', { signal: control.signal });
    const third = watch(ring, 'key');
    await ring.put('key', 1);
    for (const { told } of [first, second, third]) await told(1);
    first.stop();
    first.stop();
    control.abort();
    await ring.put('key', 2);
    await third.told(2);
    expect(first.values()).to.deep.equal([1]);
    expect(second.values()).to.deep.equal([1]);
    const aborted = watch(ring, 'key', { signal: AbortSignal.abort() });
    await ring.put('key', 3);
    await third.told(3);
    expect(aborted.values()).to.deep.equal([]);
  });

  it('gives each observer a value of its own, and goes on when one throws', async () => {
    const ring = await join();
    const thrown: unknown[] = [];
    const onError = (event: ErrorEvent): void => {
      event.preventDefault();
      thrown.push(event.error);
    };
    const { onerror } = globalThis;
    globalThis.onerror = null; // The test runner's: this error is wanted.
    addEventListener('error', onError);
    try {
      const mistake = new Error('a mistake of the application');
      ring.observe('key', value => {
        if (value instanceof Uint8Array) value[0] = 9;
        throw mistake;
      });
      const { values, seen } = watch(ring, 'key');
      for (const count of [1, 2]) {
        await ring.put('key', new Uint8Array([count]));
        // Either observer may be told first.
        while (seen.length < count || thrown.length < count) await sleep(10);
      }
      expect(values()).to.deep.equal([new Uint8Array([1]), new Uint8Array([2])]);
      expect(thrown).to.deep.equal([mistake, mistake]);
    } finally {
      removeEventListener('error', onError);
      globalThis.onerror = onerror;
    }
  });

  it('refuses what makes no sense, more than it can do, and a ring that was left', async () => {
    const ring = await join();
    const nothing = (): void => undefined;
    expectThrow(() => ring.observe('', nothing), 'invalid-argument');
    expectThrow(() => ring.observe('key', 'no function' as never), 'invalid-argument');
    const stops = Array.from({ length: 1_024 }, (_, i) => ring.observe(`key-${i}`, nothing));
    expectThrow(() => ring.observe('one more', nothing), 'busy');
    for (const stop of stops) stop();
    ring.observe('one more', nothing)();
    await ring.leave();
    expectThrow(() => ring.observe('key', nothing), 'left');
  });

  it('tells what one transaction has changed of several keys at once', async () => {
    const [a, b] = await pair();
    for (const key of ['x', 'y', 'z']) await a.put(key, 0);
    const calls: Record<string, Value | undefined>[] = [];
    const gaps: string[] = [];
    const stop = b.observe(['x', 'y', 'z'], changes => {
      calls.push(Object.fromEntries(changes.map(({ key, value }) => [key, value])));
      gaps.push(...changes.filter(({ isGap }) => isGap).map(({ key }) => key));
    });
    const told = (count: number) => until(() => calls.length >= count);
    await told(3); // What is committed before an observation has begun need not be told.
    calls.length = 0;
    const write = (ring: Tabring, values: Record<string, Value>) =>
      ring.transaction(tx => {
        for (const [key, value] of Object.entries(values)) tx.put(key, value);
      });
    await write(a, { x: 1, y: 1 });
    await write(b, { x: 2, y: 2, z: 2 });
    await write(a, { z: 3, elsewhere: 3 });
    await told(3); // Between keys that no commit has changed together there is no order.
    await b.put('y', 4);
    await told(4);
    expect(calls).to.deep.equal([{ x: 1, y: 1 }, { x: 2, y: 2, z: 2 }, { z: 3 }, { y: 4 }]);
    expect(gaps).to.deep.equal([]);
    stop();
    // Who comes late is told what belongs together at once, too.
    await write(a, { x: 5, z: 5 });
    const late = await new Promise<string[]>(resolve => {
      const end = a.observe(['z', 'x'], changes => {
        resolve(changes.map(({ key }) => key));
        queueMicrotask(() => end());
      });
    });
    expect(late).to.have.members(['x', 'z']);
    expect(calls).to.have.length(4);
    expectThrow(() => a.observe([], () => undefined), 'invalid-argument');
    expectThrow(() => a.observe(['x', ''], () => undefined), 'invalid-argument');
  });

  it('tells three peers of 250 keys that each of them observes, as soon as they are written', async () => {
    const a = await join();
    const rings = [a, await join({ network: a.network }), await join({ network: a.network })];
    const keys = Array.from({ length: 250 }, (_, i) => `key ${i}`);
    const write = (value: number) =>
      a.transaction(tx => {
        for (const key of keys) tx.put(key, value);
      });
    await write(1);
    const calls = rings.map((): string[] => []);
    rings.forEach((ring, i) =>
      ring.observe(keys, changes => {
        const values = new Set(changes.map(({ value, isGap }) => `${String(value)} ${isGap}`));
        calls[i]!.push(`${changes.length} keys: ${[...values].join()}`);
      }),
    );
    const told = (count: number) => until(() => calls.every(({ length }) => length >= count));
    await told(1);
    await write(2);
    await told(2);
    for (const each of calls) {
      expect(each).to.deep.equal(['250 keys: 1 false', '250 keys: 2 false']);
    }
  });
});

describe('observing while too few others are there', () => {
  const version = { counter: 3, writer: 'w' as PeerId, incarnation: 1 };
  const value = encode('old');

  /** A peer that knows a value, and hears nothing of whether it is the newest. */
  function observations(): Observations {
    return new Observations({
      reportError: error => expect.fail(String(error)),
      call: op =>
        op.type === 'get' && op.isLocal && op.key === 'known'
          ? Promise.resolve({ type: 'value', value, version, base: 3 })
          : new Promise(() => undefined),
      after: () => undefined,
      onMalformed: () => undefined,
    });
  }

  it('tells what was last known here, marked so, if that is wanted', async () => {
    const told: unknown[] = [];
    const all = observations();
    all.observe('known', (...change) => void told.push(change), { localFirst: true });
    all.observe('known', () => void told.push('not asked for'), {});
    await sleep(10);
    expect(told).to.deep.equal([['old', 3, { isGap: false, isLocal: true }]]);
  });

  it('tells nothing older than what was told', async () => {
    const told: unknown[] = [];
    const all = observations();
    all.observe('known', text => void told.push(text), { localFirst: true });
    const changed = { observation: 1, key: 'known', isGap: false, value: encode('new') };
    all.onEvent({ type: 'observe.changed', ...changed, version: { ...version, counter: 4 } });
    await sleep(10);
    expect(told).to.deep.equal(['new']);
  });
});
