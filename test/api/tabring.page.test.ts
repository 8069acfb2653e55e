import { expect } from 'chai';
import {
  TabringError,
  type Change,
  type JoinOptions,
  type PeerId,
  type ProblemEvent,
} from '../../src/index.ts';
import { MemoryStore } from '../../src/runtime/store/memory-store.ts';
import { createPeerId, storeNameOf } from '../../src/runtime/store/store-name.ts';
import { codeOf, join, leaveAll, pair } from './rings.ts';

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

/** What a page hears that goes to the back/forward cache, and is taken out again. */
async function goAwayAndReturn(): Promise<void> {
  window.dispatchEvent(new PageTransitionEvent('pagehide', { persisted: true }));
  await new Promise(resolve => void setTimeout(resolve, 50));
  window.dispatchEvent(new PageTransitionEvent('pageshow', { persisted: true }));
}

describe('Tabring in one page', function () {
  this.timeout(30_000);
  afterEach(leaveAll);

  it('stores, reads and deletes as a ring of one', async () => {
    const ring = await join();
    expect(ring.status).to.equal('alone');
    expect(await ring.get('greeting')).to.equal(undefined);
    await ring.put('greeting', { text: 'hello', bytes: new Uint8Array([1, 2]) });
    expect(await ring.get('greeting')).to.deep.equal({
      text: 'hello',
      bytes: new Uint8Array([1, 2]),
    });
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
    expect(await Promise.all([codeOf(put), codeOf(get)])).to.deep.equal([
      'outcome-unknown',
      'timeout',
    ]);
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
      Array.from({ length: 4 }, () => 'active 1'),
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
    expect(await codeOf(ring.get('a'))).to.equal('left');
    expect(await codeOf(ring.put('a', 1))).to.equal('left');
  });

  it('says which options of a lost majority make no sense', async () => {
    const refused: readonly Partial<JoinOptions>[] = [
      { onMajorityLoss: 'go' as never },
      { onMajorityLoss: 'continue', continueAfterMs: 10 },
      { onMajorityLoss: 'continue', continueAfterMs: Number.NaN },
      { onMajorityLoss: 'continue', store: new MemoryStore() },
    ];
    for (const options of refused) expect(await codeOf(join(options))).to.equal('invalid-argument');
  });

  it('refuses bad arguments before anything happens', async () => {
    const ring = await join();
    expect(await codeOf(ring.put('', 1))).to.equal('invalid-argument');
    expect(await codeOf(ring.put('a', NaN))).to.equal('invalid-argument');
    expect(await codeOf(ring.put('a', new Uint8Array(2 ** 20)))).to.equal('invalid-argument');
    expect(await codeOf(ring.get('x'.repeat(1_025)))).to.equal('invalid-argument');
    expect(await codeOf(ring.get('a', { timeoutMs: -1 }))).to.equal('invalid-argument');
    expect(await codeOf(ring.get('a', { consistency: 'odd' as 'local' }))).to.equal(
      'invalid-argument',
    );
    for (const peer of [undefined, 7, '', Object.create(null)] as PeerId[]) {
      expect(await codeOf(ring.find(peer))).to.equal('invalid-argument');
    }
    expect(await codeOf(join({ network: '' }))).to.equal('invalid-argument');
    expect(await codeOf(join({ replicationDegree: 9 }))).to.equal('invalid-argument');
    expect(await codeOf(join({ signaling: 'nowhere:' }))).to.equal('invalid-argument');
    const iceServers = [{ urls: 'stun.example:3478' }];
    expect(await codeOf(join({ iceServers }))).to.equal('invalid-argument');
    expect(await codeOf(join({ store: 'disk' as 'memory' }))).to.equal('invalid-argument');
    expect(await ring.get('a')).to.equal(undefined);
  });

  it('merges with a peer that is on its ring already, and with nobody that is not there', async () => {
    const [ring, other] = await pair();
    const ref = (await ring.find(other.id))!;
    await ring.merge(ref);
    await ring.merge({ peer: ring.id, incarnation: 1, position: ring.position });
    const nobody = { ...ref, peer: 'nobody' as typeof ref.peer };
    expect(await codeOf(ring.merge(nobody, { timeoutMs: 600 }))).to.equal('unreachable');
    for (const bad of [undefined, 'peer', { peer: ring.id }, { ...ref, position: -1 }]) {
      expect(await codeOf(ring.merge(bad as typeof ref))).to.equal('invalid-argument');
    }
    const stopped = AbortSignal.abort();
    expect(await codeOf(ring.merge(nobody, { signal: stopped }))).to.equal('aborted');
  });

  it('ends calls by their signal', async () => {
    const ring = await join();
    expect(await codeOf(ring.get('a', { signal: AbortSignal.abort() }))).to.equal('aborted');
    expect(await codeOf(join({ signal: AbortSignal.abort() }))).to.equal('aborted');
    const controller = new AbortController();
    const joining = codeOf(join({ signal: controller.signal, signaling: 'http://127.0.0.1:9/' }));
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

  it('has its values after the page was away, also where there are no Web Locks', async () => {
    const locks = Object.getOwnPropertyDescriptor(navigator, 'locks');
    Object.defineProperty(navigator, 'locks', { value: undefined, configurable: true });
    try {
      const ring = await join({ store: 'indexeddb' });
      const told = new Promise(resolve => ring.on('memoryonly', resolve));
      expect(ring.snapshot().platform.storage).to.equal('memory');
      expect(await told)
        .to.have.property('message')
        .that.includes('in memory only');
      const { id } = ring;
      await ring.put('a', 1);
      await goAwayAndReturn();
      expect(await ring.get('a')).to.equal(1);
      expect(ring.id).to.equal(id);
    } finally {
      if (locks) Object.defineProperty(navigator, 'locks', locks);
      else Reflect.deleteProperty(navigator, 'locks');
    }
  });

  it('says so when there is a store that it cannot open', async () => {
    const network = `of a later version ${performance.timeOrigin}`;
    const peer = createPeerId();
    const request = indexedDB.open(storeNameOf(network, peer), 99);
    await new Promise(resolve => (request.onsuccess = resolve));
    request.result.close();
    const ring = await join({ network, store: 'indexeddb' });
    const { error } = await new Promise<ProblemEvent>(resolve => ring.on('problem', resolve));
    expect(error.message).to.include('a later version of tabring has written it');
    indexedDB.deleteDatabase(storeNameOf(network, peer));
  });

  it('leaves nobody behind when a join is called off after the page was away', async () => {
    const network = `called off ${performance.timeOrigin}`;
    const abort = new AbortController();
    const joining = codeOf(join({ network, signal: abort.signal }));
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
    await new Promise(resolve => void setTimeout(resolve, 2_500));
    expect(isThere).to.equal(false);
    Reflect.deleteProperty(document, 'prerendering');
    document.dispatchEvent(new Event('prerenderingchange'));
    expect((await joining).status).to.equal('alone');
  });

  it('works alone where the browser lets a page speak to no other', async () => {
    const { BroadcastChannel: allowed } = globalThis;
    globalThis.BroadcastChannel = class extends EventTarget {
      constructor() {
        super();
        throw new DOMException('The operation is insecure.', 'SecurityError');
      }
    } as unknown as typeof allowed;
    try {
      const ring = await join({ store: 'memory' });
      await ring.put('a', 1);
      expect(await ring.get('a')).to.equal(1);
    } finally {
      globalThis.BroadcastChannel = allowed;
    }
  });

  it('says so when the signaling address does not answer', async () => {
    expect(await codeOf(join({ signaling: 'http://127.0.0.1:9/signaling' }))).to.equal(
      'signaling-unreachable',
    );
  });

  it('says so when the disk is full, and loses nothing that was there', async () => {
    const store = new FullStore();
    const ring = await join({ store });
    const problems: string[] = [];
    ring.on('problem', ({ error }) => problems.push(error.code));
    await ring.put('before', 'kept');
    store.isFull = true;
    expect(await codeOf(ring.put('meanwhile', 'too much'))).to.equal('store-full');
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
    const refuse = () => {
      throw new DOMException('refused', 'SecurityError');
    };
    const own = Object.getOwnPropertyDescriptor(IDBFactory.prototype, 'open');
    IDBFactory.prototype.open = refuse;
    try {
      expect(await codeOf(join({ store: 'indexeddb' }))).to.equal('store-failed');
    } finally {
      if (own) Object.defineProperty(IDBFactory.prototype, 'open', own);
    }
  });
});
