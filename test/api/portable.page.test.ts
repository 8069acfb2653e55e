import { expect } from 'chai';
import { Tabring, type JoinOptions, type PeerId, type PeerStore } from '../../src/index.ts';
import { MemoryDisk, MemoryStore } from '../../src/runtime/store/memory-store.ts';
import { storeNameOf } from '../../src/runtime/store/store-name.ts';
import { deleteStores, storeNames } from '../runtime/pages.ts';
import { deleteDatabase } from '../runtime/store/raw-database.ts';
import { expectCode, tabringCodeOf } from '../support/errors.ts';
import { join as joinRing, leaveAll } from './rings.ts';

describe('a peer as a file', function () {
  this.timeout(30_000);
  let network: string;

  beforeEach(() => {
    network = `portable ${crypto.randomUUID()}`;
  });

  afterEach(async () => {
    await leaveAll();
    await deleteStores(network);
  });

  const join = (options: Partial<JoinOptions> = {}) =>
    joinRing({ network, store: 'indexeddb', ...options });

  /** Leaves, and what the only tab of a ring leaves behind is cleared as a user would. */
  async function clearAway(ring: Tabring): Promise<void> {
    await ring.leave();
    for (const name of await storeNames(network)) await deleteDatabase(name);
  }

  it('comes back in a browser that had lost it, with its name and all its data', async () => {
    const ring = await join();
    const { id, position } = ring;
    await ring.put('greeting', 'hello');
    await ring.put('bytes', new Uint8Array([1, 2, 3]));
    await ring.put('gone', 1);
    await ring.delete('gone');
    const file = await ring.export();
    expect(file.type).to.equal('application/x-tabring');
    await ring.put('greeting', 'too late for the file');
    await clearAway(ring);
    expect(await Tabring.import(file, { network })).to.equal(id);
    const again = await join();
    expect({ id: again.id, position: again.position }).to.deep.equal({ id, position });
    expect(again.snapshot().self?.incarnation).to.be.above(1_700_000_000_000);
    expect(await again.get('greeting')).to.equal('hello');
    expect(await again.get('bytes')).to.deep.equal(new Uint8Array([1, 2, 3]));
    expect(await again.get('gone')).to.equal(undefined);
    await again.put('greeting', 'hello again');
    expect(await again.get('greeting')).to.equal('hello again');
  });

  it('is refused while its tab lives, and as long as its store is there', async () => {
    const ring = await join();
    await ring.put('greeting', 'hello');
    const file = await ring.export();
    await expectCode(Tabring.import(file, { network }), 'store-failed');
    await ring.put('greeting', 'newer');
    await ring.leave();
    await expectCode(Tabring.import(file, { network }), 'store-failed');
    expect(await (await join()).get('greeting')).to.equal('newer');
  });

  it('is refused when it is damaged, of another network, or no file at all', async () => {
    const ring = await join();
    const file = await ring.export();
    const bytes = new Uint8Array(await file.arrayBuffer());
    await clearAway(ring);
    const bad = [file.slice(0, file.size - 1), new Blob(['text']), bytes.map(byte => byte ^ 1)];
    for (const one of bad) {
      await expectCode(Tabring.import(one, { network }), 'invalid-argument');
    }
    const imports = [
      () => Tabring.import(file, { network: 'another' }),
      () => Tabring.import(file, { network: '' }),
      () => Tabring.import('file' as unknown as Blob, { network }),
      () => Tabring.import(file, { network, replicas: 'some' as 'keep' }),
    ];
    for (const one of imports) await expectCode(one(), 'invalid-argument');
    expect(await storeNames(network)).to.deep.equal([]);
    expect(await Tabring.import(bytes, { network })).to.be.a('string');
  });

  it('is of a closed network for who knows its secret', async () => {
    const secret = 'a secret';
    const ring = await join({ secret });
    await ring.put('greeting', 'hello');
    const file = await ring.export();
    await expectCode(Tabring.import(file, { network }), 'invalid-argument');
    // It is this one, whose store is still there.
    await expectCode(Tabring.import(file, { network, secret }), 'store-failed');
  });

  it('answers for no replica that it has not compared, if it is told to relearn', async () => {
    const ring = await join();
    await ring.put('greeting', 'hello');
    const file = await ring.export();
    await clearAway(ring);
    await Tabring.import(file, { network, replicas: 'relearn' });
    const again = await join();
    expect(again.id).to.be.a('string');
    // Nobody else is there to compare with.
    const code = await tabringCodeOf(again.get('greeting', { timeoutMs: 1_500 }));
    expect(code).to.be.oneOf(['no-majority', 'timeout']);
    expect(await again.get('greeting', { consistency: 'local' })).to.equal('hello');
  });

  it('cannot be made once the peer has left, or of a store that cannot be read', async () => {
    const ring = await join({ store: 'memory' });
    expect((await ring.export()).size).to.be.above(0);
    await expectCode(ring.export({ signal: AbortSignal.abort() }), 'aborted');
    await ring.leave();
    await expectCode(ring.export(), 'left');
    const memory = new MemoryStore();
    const store: PeerStore = {
      kind: 'custom',
      open: () => memory.open(),
      write: (changes, durability) => memory.write(changes, durability),
      isCurrent: () => memory.isCurrent(),
      close: () => memory.close(),
      destroy: () => memory.destroy(),
    };
    const custom = await join({ store });
    await expectCode(custom.export(), 'invalid-argument');
  });

  it('goes from memory to a disk, but under no name that a store on disk cannot have', async () => {
    const ring = await join({ store: 'memory' });
    await ring.put('greeting', 'hello');
    const { id } = ring;
    const file = await ring.export();
    await ring.leave();
    expect(await Tabring.import(file, { network })).to.equal(id);
    expect(await (await join()).get('greeting')).to.equal('hello');
    const named = await join({ store: new MemoryStore(new MemoryDisk('my own name' as PeerId)) });
    const other = await named.export();
    await expectCode(Tabring.import(other, { network }), 'invalid-argument');
  });
});

describe('the store of a peer', function () {
  this.timeout(30_000);
  let ring: Tabring;
  let network: string;

  beforeEach(async () => {
    network = `store of a peer ${crypto.randomUUID()}`;
    ring = await Tabring.join({ network });
  });

  afterEach(() => ring.leave({ timeoutMs: 2_000 }));

  it('is in the snapshot, with what room the browser has', async () => {
    const told = new Promise<void>(resolve => {
      const stop = ring.on('ringchange', () => {
        if (ring.snapshot().store.quotaBytes === null) return;
        stop();
        resolve();
      });
    });
    expect(ring.snapshot().store.kind).to.equal('indexeddb');
    await told;
    const { isPersistent, usageBytes, quotaBytes } = ring.snapshot().store;
    expect(isPersistent).to.equal(await navigator.storage.persisted());
    expect(usageBytes).to.be.at.least(0);
    expect(quotaBytes).to.be.above(usageBytes!);
    const memory = await Tabring.join({ network: `${network} 2`, store: 'memory' });
    const { store } = memory.snapshot();
    await memory.leave();
    expect(store).to.deep.equal({
      kind: 'memory',
      isPersistent: false,
      usageBytes: null,
      quotaBytes: null,
      isFull: false,
    });
  });

  it('that is cleared is told as lost; the tab goes on as another peer, with nothing', async () => {
    const { id } = ring;
    await ring.put('greeting', 'hello');
    const problems: string[] = [];
    ring.on('problem', ({ error }) => problems.push(error.code));
    const back = new Promise<void>(resolve => {
      ring.on('statuschange', ({ status }) => status === 'alone' && resolve());
    });
    indexedDB.deleteDatabase(storeNameOf(network, id));
    await back;
    expect(problems).to.deep.equal(['store-lost']);
    expect(ring.id).not.to.equal(id);
    expect(await ring.get('greeting')).to.equal(undefined);
    expect(await storeNames(network)).to.deep.equal([storeNameOf(network, ring.id)]);
  });
});
