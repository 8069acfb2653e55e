import { createHash } from 'node:crypto';
import { expect } from 'chai';
import {
  MemoryDisk,
  MemoryVolume,
  openFiles,
  type AccessRequest,
} from '../../../src/services/files/index.ts';
import { backUp, verifySnapshot } from '../../../src/snapshots/index.ts';
import { long } from '../../support/scale.ts';
import {
  bytesOf,
  codeOf,
  isSame,
  PIECE_BYTES,
  sample,
  simulateAlone,
  simulateFiles,
} from './world.ts';

const NO_FILE = '0'.repeat(64);

const sha256 = (bytes: Uint8Array): Buffer => createHash('sha256').update(bytes).digest();

describe('files', () => {
  it('of every size are read whole and in ranges by another tab', async () => {
    const sizes = [0, 1, 2_048, 2_049, 65_536, PIECE_BYTES, PIECE_BYTES + 1, 700_000];
    await simulateAlone(2, async ({ simulation, files: [alice, bob] }) => {
      for (const size of sizes) {
        const content = sample(size, size);
        const { id, size: added } = await alice!.add(content);
        expect([added, await bob!.size(id)]).to.eql([size, size]);
        const [from, to] = [Math.floor(size / 3), Math.ceil(size * 0.9)];
        const part = await bytesOf(bob!.read(id, { from, to }));
        expect(isSame(part, content.subarray(from, to)), `range of ${size}`).to.equal(true);
        const blob = await bob!.blob(id, { type: 'text/plain', to: size + 5 });
        const whole = new Uint8Array(await simulation.external(blob.arrayBuffer()));
        expect([isSame(whole, content), blob.type]).to.eql([true, 'text/plain']);
        expect(await bytesOf(bob!.read(id, { from: size }))).to.have.length(0);
        await bob!.prefetch(id);
        expect(await bob!.has(id)).to.equal(true);
      }
      const sentBytes = sizes.filter(size => size > 2_048).reduce((a, b) => a + b);
      expect(bob!.metrics().bytesIn).to.equal(sentBytes);
    });
  });

  it('have the hash of their size and pieces as id, whatever form the data has', () =>
    simulateFiles(1, async ({ files: [files] }) => {
      const text = 'x'.repeat(PIECE_BYTES + 3);
      const bytes = new TextEncoder().encode(`--${text}`).subarray(2);
      const hashes = [bytes.subarray(0, PIECE_BYTES), bytes.subarray(PIECE_BYTES)].map(sha256);
      const id = sha256(Buffer.concat([Buffer.of(0, 0, 0, 0, 0, 4, 0, 3), ...hashes]));
      const progress: number[] = [];
      const first = await files!.add(text, { onProgress: done => progress.push(done) });
      expect(first.id).to.equal(id.toString('hex'));
      expect(progress).to.eql([PIECE_BYTES, PIECE_BYTES + 3]);
      for (const data of [bytes, bytes.slice().buffer, new Blob([text]), files!.read(first.id)]) {
        expect(await files!.add(data)).to.eql(first);
      }
    }));

  it('refuse wrong arguments, and store nothing', () =>
    simulateFiles(1, async ({ files: [given], disks: [disk] }) => {
      const files = given!;
      const { id } = await files.add('abc');
      const strings = new ReadableStream({ pull: controller => controller.enqueue('text') });
      const calls = [
        () => files.add(7 as never),
        () => files.add(strings),
        () => files.add('a', { copies: 0 }),
        () => files.add('a', { signal: 1 as never }),
        () => files.read('abc'),
        () => files.read(id, { from: -1 }),
        () => files.read(id, { from: 2, to: 1 }),
        () => files.blob(id, { from: 4 }),
        () => files.blob(id, { holders: 'peer' as never }),
        () => files.status(id.toUpperCase()),
        () => files.url('../x'),
        () => files.in(null as never),
        () => files.pin('abc', 'name'),
        () => files.pin(id, 'name', { temporary: 1 as never }),
        () => files.add('a', { pin: '' }),
        () => files.free(id as never),
        () => files.free(['abc']),
        () => openFiles(files.ring, { confirmClose: 'no' as never }),
        () => openFiles(files.ring, { space: 1 }),
        () => openFiles(files.ring, { timing: { pollMs: 500 } }),
        () => files.blob(id, { timeoutMs: 0 }),
        () => openFiles(files.ring, { space: NaN }),
        () => openFiles({} as never),
      ];
      for (const call of calls) {
        expect(await codeOf(call), String(call)).to.equal('invalid-argument');
      }
      const huge = Object.defineProperty(new Blob([]), 'size', { value: 8 * 2 ** 30 + 1 });
      expect(await codeOf(files.add(huge))).to.equal('too-large');
      expect(await codeOf(files.add(sample(5_000), { signal: AbortSignal.abort() }))).to.equal(
        'aborted',
      );
      expect(await codeOf(files.blob(NO_FILE))).to.equal('not-found');
      expect(disk!.files().map(file => file.id)).to.eql([id]);
      expect((await disk!.usage()).keptBytes).to.equal(3);
    }));

  it('end running calls at an abort and at close, and can be opened again', () =>
    simulateAlone(2, async ({ simulation, files: [alice, bob], volumes, disks }) => {
      simulation.setBandwidth(alice!.ring, { uplinkKbps: 2_000 });
      const content = sample(4 * PIECE_BYTES);
      const { id } = await alice!.add(content);
      const stalled = (): ReadableStream<Uint8Array> =>
        new ReadableStream({ start: controller => controller.enqueue(content) });
      const signal = bob!.ring.environment.timeout(500);
      const first = [bob!.blob(id, { signal }), bob!.add(stalled(), { signal })];
      expect(await Promise.all(first.map(call => codeOf(call)))).to.eql(['aborted', 'aborted']);
      expect((await disks[1]!.usage()).keptBytes).to.equal(0);

      const second = [bytesOf(bob!.read(id)), bob!.add(stalled())].map(call => codeOf(call));
      await simulation.sleep(500);
      await bob!.close();
      const codes = await Promise.all([...second, codeOf(bob!.has(id)), codeOf(bob!.blob(id))]);
      expect(codes).to.eql(Array(4).fill('closed'));

      const again = await openFiles(bob!.ring, { disk: new MemoryDisk(volumes[1]!) });
      expect(isSame(await bytesOf(again.read(id)), content)).to.equal(true);
    }));

  long(it)('are fetched only a little ahead of a slow reader, and no further after a cancel', () =>
    simulateAlone(2, async ({ simulation, files: [alice, bob] }) => {
      const { id } = await alice!.add(sample(32 * PIECE_BYTES));
      const reader = bob!.read(id, { from: 8 * PIECE_BYTES }).getReader();
      (await reader.read()).value!.fill(0);
      await simulation.sleep(15_000);
      expect(bob!.metrics()).to.include({ bytesIn: 4 * PIECE_BYTES, pipes: 0 });
      for (let i = 0; i < 4; i++) await reader.read();
      await reader.cancel();
      await simulation.sleep(5_000);
      expect(bob!.metrics().bytesIn).to.be.below(12 * PIECE_BYTES);
      const again = await bytesOf(bob!.read(id, { from: 8 * PIECE_BYTES, to: 9 * PIECE_BYTES }));
      expect(isSame(again, sample(9 * PIECE_BYTES).subarray(8 * PIECE_BYTES))).to.equal(true);
    }),
  );

  long(it)('share one pipe, also in their hundreds', () =>
    simulateFiles(2, async ({ files: [alice, bob] }) => {
      const contents = Array.from({ length: 200 }, (_, i) => sample(100, i));
      const added = await Promise.all(contents.map(bytes => alice!.add(bytes, { cache: true })));
      const holders = [alice!.ring.id];
      const read = await Promise.all(added.map(({ id }) => bytesOf(bob!.read(id, { holders }))));
      expect(read).to.eql(contents);
      expect(bob!.metrics().pipes).to.equal(1);
      expect(await codeOf(bob!.blob(NO_FILE, { holders }))).to.equal('away');
    }),
  );

  it('are read on a full disk, which refuses to store them', () =>
    simulateAlone(2, async ({ files: [alice, bob], volumes }) => {
      const content = sample(6 * PIECE_BYTES);
      const { id } = await alice!.add(content);
      volumes[1]!.capacityBytes = 5 * PIECE_BYTES;
      expect(await codeOf(bob!.add(content))).to.equal('no-space');
      expect(await codeOf(bob!.prefetch(id))).to.equal('no-space');
      expect(isSame(await bytesOf(bob!.read(id)), content)).to.equal(true);
    }));

  it('come from a browser that has only read them, when their keeper is gone', () =>
    simulateAlone(4, async ({ files: [alice, bob, cat, dan], crash, open }) => {
      const content = sample(PIECE_BYTES + 1);
      const { id } = await dan!.add(content);
      await alice!.prefetch(id);
      crash(dan!);
      expect((await bob!.status(id)).state).to.equal('at-risk');
      expect(isSame(await bytesOf(bob!.read(id)), content)).to.equal(true);
      expect(isSame(await bytesOf(cat!.read(id, { wait: true })), content)).to.equal(true);
      const keeper = await open({ space: 1e9 });
      await bob!.kept(id);
      expect(await keeper.has(id)).to.equal(true);
    }));

  it('of up to 2 KiB are added on a full disk, and are kept only when others have them', () =>
    simulateFiles(2, async ({ files: [alice, bob], volumes, open }) => {
      volumes[0]!.capacityBytes = 10;
      const added = [await alice!.add(sample(100), { copies: 2 }), await bob!.add('')];
      expect(await codeOf(alice!.kept(added[0]!.id))).to.equal('no-space');
      expect((await alice!.status(added[1]!.id)).state).to.equal('at-risk');
      const cat = await open();
      for (const { id } of added) await cat.kept(id);
      expect(volumes[2]!.files().map(({ size }) => size)).to.have.members([0, 100]);
    }));

  it('keep the guard of each open handle, and close with the last handle', () =>
    simulateAlone(2, async ({ files: [first, reader], disks: [disk] }) => {
      const second = await openFiles(first!.ring, { space: 0, authorize: () => false });
      const lax = await openFiles(first!.ring, { authorize: () => true });
      const { id } = await second.add(sample(5_000), { copies: 3 });
      const waiting = [first!, second].map(each => codeOf(each.kept(id, { timeoutMs: 9_000 })));
      await first!.close();
      expect(await codeOf(reader!.blob(id))).to.equal('denied');
      expect(await Promise.all(waiting)).to.eql(['closed', 'timeout']);
      await lax.close();
      await second.close();
      expect(disk!.signal.aborted).to.equal(true);
    }));

  it('guard a small file too, also if it was added without a guard before', () =>
    simulateAlone(2, async ({ files: [open, eve], open: openTab }) => {
      const authorize = ({ proof }: AccessRequest) => proof === 'committee';
      const earlier = await open!.add('The minutes');
      const ann = await openFiles(open!.ring, { authorize });
      const bob = await openTab({ prove: () => 'committee' });
      const note = await ann.add('The code is 4711.');
      await ann.add('The minutes');

      for (const { id } of [note, earlier]) expect(await codeOf(eve!.blob(id))).to.equal('denied');
      expect(await (await bob.blob(note.id)).text()).to.equal('The code is 4711.');
      const snapshot = Buffer.from(await bytesOf(backUp(eve!.ring, { files: false })));
      expect(snapshot.includes('4711')).to.equal(false);
      const { fileCount } = await verifySnapshot(await bytesOf(backUp(bob.ring)));
      expect(fileCount).to.equal(2);
    }));

  it('offer no space without a lasting disk', () =>
    simulateFiles(1, async ({ open, rings: [ring] }) => {
      const files = await open({}, new MemoryVolume({ environment: ring!.environment }));
      expect(files.space).to.equal(0);
    }));

  it('go only to readers that the holder authorizes, and only for as long', async () => {
    const [requests, allowed] = [[] as AccessRequest[], new Set(['key-1'])];
    const files = (index: number) => ({
      space: 0,
      copies: 1,
      prove: () => `key-${index}`,
      authorize: (request: AccessRequest) =>
        requests.push(request) > 0 && allowed.has(request.proof!),
    });
    await simulateFiles(
      3,
      async ({ simulation, files: [alice, bob, eve] }) => {
        const { id } = await alice!.add(sample(8 * PIECE_BYTES));
        expect(await codeOf(eve!.blob(id))).to.equal('denied');
        expect(await codeOf(bob!.blob(id, { to: 1 }))).to.equal('ok');
        const holder = alice!.ring.id;
        expect(requests.at(-1)).to.include({ id, holder, reader: bob!.ring.id, proof: 'key-1' });
        expect(new Set(requests.map(({ nonce }) => nonce)).size).to.equal(requests.length);

        alice!.ring.configure({ uploadKbps: 200 });
        const reading = codeOf(bob!.blob(id));
        await simulation.sleep(10_000);
        allowed.clear();
        expect(await reading).to.equal('denied');
        expect(eve!.metrics().bytesIn).to.equal(0);
      },
      { files },
    );
  });
});
