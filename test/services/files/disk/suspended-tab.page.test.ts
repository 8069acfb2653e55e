import { expect } from 'chai';
import { PAGE_ENVIRONMENT } from '../../../../src/api/platform/page-platform.ts';
import type { Environment } from '../../../../src/index.ts';
import { Deferred } from '../../../../src/kit/waiting.ts';
import { openDisk, PIECE_BYTES, type Disk } from '../../../../src/services/files/disk/index.ts';
import { Stubs } from '../../../support/stubs.ts';
import { expectPiece, fileOf, pieceOf } from './conformance.ts';

/** Calls of a holder follow each other at once. The limit for advisory locks is never reached. */
const HURRIED: Environment = {
  ...PAGE_ENVIRONMENT,
  after: (delayMs, callback) => (delayMs > 10_000 ? () => {} : PAGE_ENVIRONMENT.after(1, callback)),
};

/** The old tab never finds a holder silent. */
const PATIENT: Environment = { ...PAGE_ENVIRONMENT, after: () => () => {} };

describe('a disk beside a suspended tab that keeps its Web Locks', () => {
  const stubs = new Stubs();
  let storagePrefix: string;
  let old: Disk;
  let visible: Disk;

  beforeEach(async () => {
    storagePrefix = `${crypto.randomUUID()}-`;
    old = await openDisk({ environment: PATIENT, storagePrefix });
    visible = await openDisk({ environment: HURRIED, storagePrefix });

    // The old tab answers no call.
    const { postMessage } = BroadcastChannel.prototype;
    stubs.replace(
      BroadcastChannel.prototype,
      'postMessage',
      function (this: BroadcastChannel, data: unknown) {
        if (data !== 'pong') postMessage.call(this, data);
      },
    );
  });

  afterEach(() => {
    stubs.restore();
    old.close();
    visible.close();
  });

  /** The old tab takes the file's lock, and is suspended. The result wakes it up, and it then does `rest`. */
  async function suspendBefore(rest: () => Promise<void>): Promise<() => Promise<void>> {
    const locked = new Deferred<void>();
    const woken = new Deferred<void>();
    const work = old.exclusive('f', async () => {
      locked.reach();
      await woken.reached;
      await rest();
    });
    await locked.reached;
    return () => (woken.reach(), work);
  }

  async function addPhoto(disk: Disk): Promise<void> {
    await disk.create({ ...fileOf('f', 2 * PIECE_BYTES), retention: 'kept' });
    await disk.write('f', 0, pieceOf(1));
  }

  it('adds a photo again, and the old tab does not delete it when it wakes up', async () => {
    await addPhoto(old);
    const wake = await suspendBefore(async () => {
      await old.retain('f', 'cache');
      await old.remove('f');
    });

    await visible.exclusive('f', () => addPhoto(visible));
    await wake();
    expect(old.file('f')?.retention).to.equal('kept');
    await expectPiece(old, 'f', 0, pieceOf(1));

    await old.exclusive('f', () => old.remove('f'));
    expect(old.file('f')).to.equal(undefined);
  });

  it('does not delete the photo that the old tab is adding', async () => {
    await addPhoto(old);
    const wake = await suspendBefore(async () => {});

    await visible.exclusive('f', () => visible.remove('f'));
    await wake();
    await expectPiece(old, 'f', 0, pieceOf(1));
  });

  it('makes room for a photo while the old tab is making room for another', async () => {
    const locked = new Deferred<void>();
    const woken = new Deferred<void>();
    const estimate = navigator.storage.estimate.bind(navigator.storage);
    const stuck = new Stubs();
    stuck.replace(navigator.storage, 'estimate', async () => {
      stuck.restore();
      locked.reach();
      await woken.reached;
      return estimate();
    });
    const creating = old.create(fileOf('other', 2 * PIECE_BYTES));
    await locked.reached;

    await addPhoto(visible);
    woken.reach();
    await creating;
    expect(old.file('other')?.size).to.equal(2 * PIECE_BYTES);
  });

  it('is served by the visible tab, and by the old one again when that has closed', async () => {
    const oldTerms: AbortSignal[] = [];
    const [first, second] = [new Deferred<void>(), new Deferred<void>()];
    old.serve(term => (oldTerms.push(term) === 1 ? first : second).reach());
    await first.reached;

    await new Promise(resolve => visible.serve(resolve));
    visible.close();
    await second.reached;
    expect(oldTerms.map(({ aborted }) => aborted)).to.deep.equal([true, false]);
  });

  it("reads a photo whose file the old tab's worker has open", async function () {
    this.timeout(30_000);
    await addPhoto(old);
    const folderName = `${storagePrefix}files`;
    const folder = await (await navigator.storage.getDirectory()).getDirectoryHandle(folderName);
    const { value: name } = await folder.keys().next();
    const source = `navigator.locks.request('${folderName}/${name}', async () => {
      const folder = await (await navigator.storage.getDirectory()).getDirectoryHandle('${folderName}');
      self.handle = await (await folder.getFileHandle('${name}')).createSyncAccessHandle();
      postMessage('open');
      await new Promise(() => {});
    });`;
    const worker = new Worker(URL.createObjectURL(new Blob([source])));
    await new Promise(resolve => worker.addEventListener('message', resolve));

    await expectPiece(visible, 'f', 0, pieceOf(1)).finally(() => worker.terminate());
  });
});
