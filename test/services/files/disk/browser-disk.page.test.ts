import { expect } from 'chai';
import { deleteDB } from 'idb';
import { openDisk, PIECE_BYTES, type Disk } from '../../../../src/services/files/disk/index.ts';
import { capacityOf } from '../../../../src/services/files/disk/quota.ts';
import { Tabring } from '../../../../src/index.ts';
import { Stubs } from '../../../support/stubs.ts';
import { codeOf, describeDisk, expectPiece, fileOf, pieceOf } from './conformance.ts';

describe("a browser's disk", () => {
  let ring: Tabring;
  let prefix: string;

  function newProfile(cacheBytes?: number): () => Promise<Disk> {
    const storagePrefix = (prefix = `${crypto.randomUUID()}-`);
    return () => openDisk({ environment: ring.environment, storagePrefix }, { cacheBytes });
  }

  async function namesIn(folder: FileSystemDirectoryHandle): Promise<string[]> {
    const names: string[] = [];
    for await (const name of folder.keys()) names.push(name);
    return names;
  }

  const blobs = async (): Promise<string[]> =>
    namesIn(await (await navigator.storage.getDirectory()).getDirectoryHandle(`${prefix}files`));

  before(async () => void (ring = await Tabring.join({ network: 'disk', store: 'memory' })));
  after(() => ring.leave());

  describeDisk(newProfile);

  it('is in RAM for a ring that stores nothing', async () => {
    expect((await openDisk(ring)).isDurable).to.equal(false);
  });

  /** Opens a disk whose worker runs this script first. */
  async function openWith(script: string): Promise<Disk> {
    const createObjectURL = URL.createObjectURL.bind(URL);
    URL.createObjectURL = source => createObjectURL(new Blob([script, source as Blob]));
    return newProfile()().finally(() => (URL.createObjectURL = createObjectURL));
  }

  it("is in RAM if the browser refuses OPFS as Safari's private tabs do", async () => {
    const refusal = `() => Promise.reject(new DOMException('refused', 'UnknownError'));`;
    const disk = await openWith(`navigator.storage.getDirectory = ${refusal}`);
    expect(disk.isDurable).to.equal(false);
    const failing = openWith(`FileSystemDirectoryHandle.prototype.getDirectoryHandle = ${refusal}`);
    expect(await codeOf(failing)).to.equal('disk-failed');
  });

  it('is in RAM if the browser refuses every sync access handle, as WebKitGTK does', async () => {
    const disk = await openWith(`FileSystemFileHandle.prototype.createSyncAccessHandle = () =>
      Promise.reject(new DOMException('refused', 'NotSupportedError'));`);
    expect(disk.isDurable).to.equal(false);
  });

  it('waits for a file that is busy, as WebKit reports it', async () => {
    const disk = await openWith(`
      const { prototype } = FileSystemFileHandle, { createSyncAccessHandle } = prototype;
      let callCount = -1; // The first call is the trial at the start.
      prototype.createSyncAccessHandle = function () {
        if (callCount++ % 2) return createSyncAccessHandle.call(this);
        return Promise.reject(new DOMException('busy', 'InvalidStateError'));
      };`);
    await disk.create(fileOf('f', 2 * PIECE_BYTES));
    await disk.write('f', 0, pieceOf(1));
    await expectPiece(disk, 'f', 0, pieceOf(1));
    disk.close();
  });

  it('measures the quota of a private window, in which a file must not grow on beyond 1 GiB', async () => {
    const roomBytes = 1.75 * 2 ** 30;
    const disk = await openWith(`
      let freeBytes = ${roomBytes};
      FileSystemSyncAccessHandle.prototype.truncate = function (size) {
        const moreBytes = size - (this.size ?? 0);
        if (moreBytes > freeBytes) throw new DOMException('full', 'QuotaExceededError');
        if (moreBytes > 0 && this.size >= 2 ** 30) throw new DOMException('crash', 'UnknownError');
        freeBytes -= moreBytes;
        this.size = size;
      };`);
    const refused = disk.draft(2e9);
    expect(await codeOf(refused)).to.equal('no-space');
    expect(await refused.catch(String)).to.match(/leave a reserve .* 256 MB/);
    expect((await disk.usage()).availableBytes).to.be.closeTo(capacityOf(roomBytes), 10e6);
    disk.close();
  });

  it('reopens a catalog that was closed without an event, unless it has been deleted', async () => {
    const [used, stubs] = [new Set<IDBDatabase>(), new Stubs()];
    const { transaction } = IDBDatabase.prototype;
    stubs.replace(IDBDatabase.prototype, 'transaction', function (this: IDBDatabase, ...args) {
      used.add(this);
      return transaction.apply(this, args);
    });
    try {
      const disk = await newProfile()();
      const closeAll = (): void => used.forEach(database => database.close());
      closeAll();
      await disk.create(fileOf('f', 7));
      await disk.write('f', 0, pieceOf(1, 7));
      closeAll();
      await expectPiece(disk, 'f', 0, pieceOf(1, 7));
      closeAll();
      await deleteDB(`${prefix}files`);
      expect(await codeOf(disk.readNote())).to.equal('closed');
      expect((await indexedDB.databases()).map(({ name }) => name)).not.to.include(
        `${prefix}files`,
      );
    } finally {
      stubs.restore();
    }
  });

  it('evicts cache that no tab uses, the oldest first', async () => {
    const open = newProfile(4 * PIECE_BYTES);
    const [a, b] = [await open(), await open()];
    b.use('in use');
    await a.create(fileOf('kept', 2 * PIECE_BYTES));
    for (const id of ['in use', 'old', 'new', 'last']) {
      await a.create(fileOf(id, 2 * PIECE_BYTES, 'cache'));
    }
    expect(a.files().map(({ id }) => id)).to.have.members(['kept', 'in use', 'new', 'last']);
    expect(await blobs()).to.have.length(4);
    [a, b].forEach(disk => disk.close());
  });

  it("removes the draft of a dead tab, and not a living tab's", async () => {
    const open = newProfile();
    const [dead, living] = [await open(), await open()];
    await dead.draft(2 * PIECE_BYTES);
    const draft = await living.draft();
    for (const i of [0, 1]) await draft.append(pieceOf(i));
    expect(await blobs()).to.have.length(2);
    dead.close();
    const next = await open();
    expect(await codeOf(next.draft(1e13))).to.equal('no-space');
    await draft.commit(fileOf('f', 0));
    await expectPiece(next, 'f', 1, pieceOf(1));
    expect(await blobs()).to.have.length(1);
    [living, next].forEach(disk => disk.close());
  });

  it('is closed and deleted by Tabring.forget, and only for that secret', async () => {
    const rings = [];
    const disks = [];
    for (const secret of ['one', 'another']) {
      rings.push(await Tabring.join({ network: 'forgotten', secret }));
      disks.push(await openDisk(rings.at(-1)!));
      await disks.at(-1)!.create(fileOf('f', 2 * PIECE_BYTES));
      await disks.at(-1)!.write('f', 0, pieceOf(1));
    }
    await Tabring.forget({ network: 'forgotten', secret: 'one' });
    expect(await codeOf(disks[0]!.read('f', 0))).to.equal('closed');
    await expectPiece(disks[1]!, 'f', 0, pieceOf(1));
    const names = [
      ...(await namesIn(await navigator.storage.getDirectory())),
      ...(await indexedDB.databases()).map(({ name = '' }) => name),
    ];
    const counts = rings.map(
      each => names.filter(name => name.startsWith(each.storagePrefix!)).length,
    );
    expect(counts).to.deep.equal([0, 2]);
    await Tabring.forget({ network: 'forgotten', secret: 'another' });
  });
});
