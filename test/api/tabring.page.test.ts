import { expect } from 'chai';
import {
  Tabring,
  TabringError,
  type Change,
  type JoinOptions,
  type PeerId,
  type ProblemEvent,
} from '../../src/index.ts';
import { MemoryStore } from '../../src/runtime/store/memory-store.ts';
import { createPeerId, storeNameOf } from '../../src/runtime/store/store-name.ts';
import { restore } from '../../src/snapshots/index.ts';
import { expectCode, tabringCodeOf, tabringErrorOf } from '../support/errors.ts';
import { dispatchPageHide } from '../support/page-cache.ts';
import { sleep } from '../support/promises.ts';
import { restoredStubs } from '../support/stubs.ts';
import { openRaw } from '../runtime/store/raw-database.ts';
import { join, leaveAll, pair } from './rings.ts';

/** A disk with a switch: as long as it is full, it takes nothing. */
class FullStore extends MemoryStore {
  isFull = false;

  override async write(changes: readonly Change[], durability: 'strict' | 'relaxed') {
    if (this.isFull) throw new TabringError('store-full', 'no room');
    return super.write(changes, durability);
  }
}

/** A disk that does not say whose it is until it is let go. */
class SilentStore extends MemoryStore {
  letGo = (): void => undefined;

  override async isCurrent(): Promise<boolean> {
    await new Promise<void>(resolve => (this.letGo = resolve));
    return super.isCurrent();
  }
}

/** Stands for a function or a constructor that the browser forbids. */
const refuse = function () {
  throw new DOMException('The operation is insecure.', 'SecurityError');
} as never;

/** What a page hears that goes to the back/forward cache, and is taken out again. */
async function goAwayAndReturn(): Promise<void> {
  dispatchPageHide();
  await sleep(50);
  window.dispatchEvent(new PageTransitionEvent('pageshow', { persisted: true }));
}

describe('Tabring in one page', function () {
  this.timeout(30_000);
  const stubs = restoredStubs();
  afterEach(leaveAll);

  it('stores, reads and deletes as a ring of one', async () => {
    const ring = await join();
    expect(ring.status).to.equal('alone');
    expect(await ring.get('greeting')).to.equal(undefined);
    const greeting = { text: 'hello', bytes: new Uint8Array([1, 2]) };
    await ring.put('greeting', greeting);
    expect(await ring.get('greeting')).to.deep.equal(greeting);
    expect(await ring.get('greeting', { consistency: 'local' })).to.have.property('text', 'hello');
    await ring.delete('greeting');
    expect(await ring.get('greeting')).to.equal(undefined);
    await ring.put('greeting', null);
    expect(await ring.get('greeting')).to.equal(null);
  });

  it('does not know what became of a write that its peer is too busy to speak of', async () => {
    const store = new SilentStore();
    const ring = await join({ store });
    const untilMs = performance.now() + 2_200;
    while (performance.now() < untilMs); // The peer asks its store whose it is after such a pause.
    const [put, get] = [ring.put('a', 1, { timeoutMs: 100 }), ring.get('a', { timeoutMs: 100 })];
    await Promise.all([expectCode(put, 'outcome-unknown'), expectCode(get, 'timeout')]);
    store.letGo();
    expect(await ring.get('a'), 'either may have come of it').to.be.oneOf([undefined, 1]);
  });

  it('tells where a key stands, who holds it, and who is there', async () => {
    const ring = await join();
    await ring.put('a', 1);
    const { position, owner, hops } = await ring.lookup('a');
    expect(position).to.equal(2923620713536683);
    expect(owner.peer).to.equal(ring.id);
    expect(hops).to.equal(0);
    const replicas = await ring.replicas('a');
    expect(replicas.map(({ state, version }) => `${state} ${version}`)).to.deep.equal(
      Array.from({ length: 6 }, () => 'active 1'),
    );
    expect(replicas.map(replica => replica.position)).to.include(position);
    expect(await ring.find(ring.id)).to.deep.equal(owner);
    expect((await ring.survey()).map(({ ref }) => ref.peer)).to.deep.equal([ring.id]);
    expect(ring.snapshot()).to.deep.include({ status: 'alone', network: ring.network });
  });

  it('is a ring of two with another peer of the same page', async () => {
    const [first, second] = await pair();
    await first.put('greeting', 'hello');
    expect(await second.get('greeting')).to.equal('hello');
    expect(second.snapshot().succ?.peer).to.equal(first.id);
    expect((await first.survey()).length).to.equal(2);
    expect((await first.find(second.id))?.peer).to.equal(second.id);
    await second.put('greeting', 'and back');
    await second.leave();
    expect(await first.get('greeting')).to.equal('and back');
  });

  it('tells of changes by events, and stops when told to', async () => {
    const ring = await join();
    const seen: string[] = [];
    const stop = ring.on('statuschange', ({ status }) => seen.push(status));
    await ring.leave();
    expect(seen).to.deep.equal(['left']);
    stop();
  });

  it('refuses calls after it has left, and leaving again does nothing', async () => {
    const ring = await join();
    await ring.leave();
    await ring.leave();
    expect(ring.status).to.equal('left');
    await expectCode(ring.get('a'), 'left');
    await expectCode(ring.put('a', 1), 'left');
  });

  it('says which options of a lost majority make no sense', async () => {
    const refused: readonly Partial<JoinOptions>[] = [
      { onMajorityLoss: 'go' as never },
      { onMajorityLoss: 'continue', continueAfterMs: 10 },
      { onMajorityLoss: 'continue', continueAfterMs: Number.NaN },
      { onMajorityLoss: 'continue', store: new MemoryStore() },
    ];
    for (const options of refused) await expectCode(join(options), 'invalid-argument');
  });

  it('refuses bad arguments before anything happens', async () => {
    const ring = await join();
    await expectCode(ring.put('', 1), 'invalid-argument');
    await expectCode(ring.put('a', NaN), 'invalid-argument');
    await expectCode(ring.put('a', new Uint8Array(2 ** 20)), 'invalid-argument');
    await expectCode(ring.get('x'.repeat(1_025)), 'invalid-argument');
    await expectCode(ring.get('a', { timeoutMs: -1 }), 'invalid-argument');
    await expectCode(ring.get('a', { consistency: 'odd' as 'local' }), 'invalid-argument');
    for (const peer of [undefined, 7, '', Object.create(null)] as PeerId[]) {
      await expectCode(ring.find(peer), 'invalid-argument');
    }
    await expectCode(join({ network: '' }), 'invalid-argument');
    await expectCode(join({ replicationDegree: 9 }), 'invalid-argument');
    await expectCode(join({ signaling: 'nowhere:' }), 'invalid-argument');
    const iceServers = [{ urls: 'stun.example:3478' }];
    await expectCode(join({ iceServers }), 'invalid-argument');
    await expectCode(join({ store: 'disk' as 'memory' }), 'invalid-argument');
    expect(await ring.get('a')).to.equal(undefined);
  });

  it('merges with a peer that is on its ring already, and with nobody that is not there', async () => {
    const [ring, other] = await pair();
    const ref = (await ring.find(other.id))!;
    await ring.merge(ref);
    await ring.merge({ peer: ring.id, incarnation: 1, position: ring.position });
    const nobody = { ...ref, peer: 'nobody' as typeof ref.peer };
    await expectCode(ring.merge(nobody, { timeoutMs: 600 }), 'unreachable');
    for (const bad of [undefined, 'peer', { peer: ring.id }, { ...ref, position: -1 }]) {
      await expectCode(ring.merge(bad as typeof ref), 'invalid-argument');
    }
    const stopped = AbortSignal.abort();
    await expectCode(ring.merge(nobody, { signal: stopped }), 'aborted');
  });

  it('ends calls by their signal', async () => {
    const ring = await join();
    await expectCode(ring.get('a', { signal: AbortSignal.abort() }), 'aborted');
    await expectCode(join({ signal: AbortSignal.abort() }), 'aborted');
    const controller = new AbortController();
    const joining = tabringCodeOf(
      join({ signal: controller.signal, signaling: 'http://127.0.0.1:9/' }),
    );
    controller.abort();
    expect(await joining).to.equal('aborted');
  });

  it('keeps its name and its place while it begins anew', async () => {
    const ring = await join();
    const { id, position } = ring;
    const seen = new Set<string>();
    const look = (): void => {
      try {
        seen.add(`${ring.id} ${ring.position}`);
      } catch (error) {
        seen.add(String(error));
      }
    };
    ring.on('statuschange', ({ status }) => {
      // It takes a few milliseconds, of which the first have no peer at all.
      if (status === 'joining') for (let atMs = 0; atMs < 10; atMs++) setTimeout(look, atMs);
    });
    await goAwayAndReturn();
    await ring.put('a', 1);
    expect([...seen]).to.deep.equal([`${id} ${position}`]);
  });

  it("has its values after the page was away, also with store: 'memory' and no Web Locks", async () => {
    stubs.replace(navigator, 'locks', undefined);
    const ring = await join({ store: 'memory' });
    const { id } = ring;
    await ring.put('a', 1);
    await goAwayAndReturn();
    expect(await ring.get('a')).to.equal(1);
    expect(ring.id).to.equal(id);
  });

  it('founds nothing after a fallback to memory, and stays a guest of the others', async () => {
    stubs.replace(navigator, 'locks', undefined);
    const options = { network: crypto.randomUUID(), store: 'indexeddb', role: 'host' } as const;
    const refusal = await tabringErrorOf(join(options));
    expect(refusal.code).to.equal('nobody-there');
    expect(refusal.message).to.include('cannot store data').and.include("store: 'memory'");

    const member = await join({ network: options.network, store: 'memory' });
    const ring = await join(options);
    const told = new Promise(resolve => ring.on('memoryonly', resolve));
    ring.setRole('member');
    await ring.put('a', 1);
    expect(await member.get('a')).to.equal(1);
    expect([ring.role, ring.snapshot().replicas.activeCells]).to.deep.equal(['guest', 0]);
    expect(await told)
      .to.have.property('message')
      .that.includes('in memory only');
  });

  it('refuses a secret that is undefined, wherever it selects a network', async () => {
    const options = { network: crypto.randomUUID(), secret: undefined };
    const bytes = new Uint8Array();
    for (const call of [
      () => Tabring.join(options),
      () => Tabring.forget(options),
      () => Tabring.pending(options),
      () => Tabring.import(bytes, options),
      () => restore(new Blob([bytes]), options),
    ]) {
      const { code, message } = await tabringErrorOf(call);
      expect(code).to.equal('invalid-argument');
      expect(message).to.include('secret is undefined');
    }
  });

  it('says so when there is a store that it cannot open', async () => {
    const network = `of a later version ${performance.timeOrigin}`;
    const peer = createPeerId();
    (await openRaw(storeNameOf(network, peer), 99)).close();
    const ring = await join({ network, store: 'indexeddb' });
    const { error } = await new Promise<ProblemEvent>(resolve => ring.on('problem', resolve));
    expect(error.message).to.include('a later version of tabring has written it');
    indexedDB.deleteDatabase(storeNameOf(network, peer));
  });

  it('leaves nobody behind when a join is called off after the page was away', async () => {
    const network = `called off ${performance.timeOrigin}`;
    const abort = new AbortController();
    const joining = tabringCodeOf(join({ network, signal: abort.signal }));
    await goAwayAndReturn();
    abort.abort();
    expect(await joining).to.equal('aborted');
    const next = await join({ network });
    expect(await next.survey()).to.have.length(1);
  });

  it('joins a page that the browser has loaded ahead when somebody opens it', async () => {
    Object.defineProperty(document, 'prerendering', { value: true, configurable: true });
    let isThere = false;
    const joining = join({ timeoutMs: 2_000 }).finally(() => (isThere = true));
    await sleep(2_500);
    expect(isThere).to.equal(false);
    Reflect.deleteProperty(document, 'prerendering');
    document.dispatchEvent(new Event('prerenderingchange'));
    expect((await joining).status).to.equal('alone');
  });

  it('works alone where the browser lets a page speak to no other', async () => {
    stubs.replace(globalThis, 'BroadcastChannel', refuse);
    const ring = await join({ store: 'memory' });
    await ring.put('a', 1);
    expect(await ring.get('a')).to.equal(1);
  });

  it('says so when the signaling address does not answer', async () => {
    await expectCode(join({ signaling: 'http://127.0.0.1:9/signaling' }), 'signaling-unreachable');
  });

  it('says so when the disk is full, and loses nothing that was there', async () => {
    const store = new FullStore();
    const ring = await join({ store });
    const problems: string[] = [];
    ring.on('problem', ({ error }) => problems.push(error.code));
    await ring.put('before', 'kept');
    store.isFull = true;
    await expectCode(ring.put('meanwhile', 'too much'), 'store-full');
    expect(problems).to.include('store-full');
    expect(ring.snapshot().store.isFull).to.equal(true);
    expect(await ring.get('before', { consistency: 'local' })).to.equal('kept');
    store.isFull = false;
    await ring.put('after', 'fits again');
    expect(await ring.get('before')).to.equal('kept');
    expect(await ring.get('after')).to.equal('fits again');
    expect(ring.snapshot().store.isFull).to.equal(false);
  });

  it('rejects when IndexedDB is refused', async () => {
    stubs.replace(IDBFactory.prototype, 'open', refuse);
    await expectCode(join({ store: 'indexeddb' }), 'store-failed');
  });
});
