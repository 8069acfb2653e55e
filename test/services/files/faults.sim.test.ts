import { expect } from 'chai';
import { FilesError } from '../../../src/services/files/index.ts';
import { long } from '../../support/scale.ts';
import { LIAR, mockHolder, type Tamper } from './mock-holder.ts';
import {
  bytesOf,
  codeOf,
  isSame,
  PIECE_BYTES,
  sample,
  simulateAlone,
  simulateFiles,
} from './world.ts';

const CONTENT = sample(8 * PIECE_BYTES - 5);

/** Reads until the stream ends or fails. Whatever it has yielded must be right. */
async function readChecked(stream: ReadableStream<Uint8Array>): Promise<string> {
  let at = 0;
  const code = await codeOf(async () => {
    for await (const chunk of stream) {
      expect(isSame(chunk, CONTENT.subarray(at, (at += chunk.length))), 'a chunk').to.equal(true);
    }
  });
  if (code === 'ok') expect(at).to.equal(CONTENT.length);
  return code;
}

const MISDEEDS: Record<string, readonly [Tamper, alone: string]> = {
  'flips bits': [LIAR, 'damaged'],
  'cuts blocks short': [
    m => (m.type === 'block' ? { ...m, bytes: m.bytes.subarray(1) } : m),
    'damaged',
  ],
  'has a wrong manifest': [
    m => (m.type === 'manifest' ? { ...m, bytes: m.bytes.with(9, m.bytes[9]! ^ 1) } : m),
    'damaged',
  ],
  'sends garbage': [m => (m.type === 'block' ? Uint8Array.of(0xc1) : m), 'away'],
  'never sends a block': [m => (m.type === 'block' ? null : m), 'away'],
};

describe('a reader of a file', () => {
  for (const [misdeed, [tamper, alone]] of Object.entries(MISDEEDS)) {
    const declare = tamper === LIAR ? it : long(it);
    declare(
      `gets only right bytes from a holder that ${misdeed}, and all from a second`,
      async () => {
        await simulateFiles(3, async ({ simulation, files: [honest, first, second] }) => {
          const { id, peer } = await mockHolder(simulation, CONTENT, tamper);
          expect(await readChecked(first!.read(id, { holders: [peer] }))).to.equal(alone);

          await honest!.add(CONTENT, { cache: true });
          const beganMs = simulation.nowMs;
          const holders = [peer, honest!.ring.id];
          expect(await readChecked(second!.read(id, { holders }))).to.equal('ok');
          expect(simulation.nowMs - beganMs).to.be.below(5_000);
          expect(second!.metrics().badPieces).to.be.within(tamper === LIAR ? 1 : 0, 4);
        });
      },
    );
  }

  it('gets no byte of another file that a holder offers under the id', () =>
    simulateFiles(1, async ({ simulation, files: [reader] }) => {
      const id = '0'.repeat(64);
      const other = await mockHolder(simulation, sample(5_000, 2), m => ({ ...m, id }));
      expect(await readChecked(reader!.read(id, { holders: [other.peer] }))).to.equal('damaged');
    }));

  long(it)('cancels a late block when a second holder has delivered it', () =>
    simulateFiles(1, async ({ simulation, files: [reader] }) => {
      const mute = await mockHolder(simulation, CONTENT, m => (m.type === 'block' ? null : m));
      const { id, peer } = await mockHolder(simulation, CONTENT, m => m);
      await reader!.prefetch(id, { holders: [mute.peer, peer] });
      await simulation.sleep(100);
      const blocks = (type: string) =>
        mute.received.flatMap(m => (m.type === type && 'block' in m ? [m.block] : []));
      expect(blocks('request')).to.have.length.above(0);
      expect(blocks('cancel')).to.have.members(blocks('request'));
    }),
  );

  it('fetches a piece again that has a flipped bit on its own disk', () =>
    simulateAlone(2, async ({ simulation, files: [alice, bob], volumes }) => {
      const { id } = await alice!.add(CONTENT);
      await bob!.prefetch(id);
      await simulation.sleep(10_000);
      expect(volumes[1]!.damage(id, 5)).to.equal(true);
      expect(await readChecked(bob!.read(id))).to.equal('ok');
      const bytesIn = CONTENT.length + PIECE_BYTES;
      expect(bob!.metrics()).to.include({ damagedPieces: 1, bytesIn });
    }));

  it('is told if the only copy has a flipped bit, and is never sent that piece', () =>
    simulateAlone(2, async ({ files: [alice, bob], volumes }) => {
      const { id } = await alice!.add(CONTENT);
      volumes[0]!.damage(id, 5);
      expect(await readChecked(bob!.read(id))).to.equal('damaged');
      expect(await readChecked(alice!.read(id))).to.equal('damaged');
      expect(bob!.metrics().badPieces).to.equal(0);
    }));

  it('goes on when its disk fails half way', () =>
    simulateAlone(2, async ({ files: [alice, bob], disks: [, disk] }) => {
      const { id } = await alice!.add(CONTENT);
      const write = disk!.write.bind(disk);
      disk!.write = (file, index, piece) =>
        index < 6 ? write(file, index, piece) : Promise.reject(new FilesError('no-space', 'full'));
      expect(await readChecked(bob!.read(id))).to.equal('ok');
      expect(await codeOf(bob!.prefetch(id))).to.equal('no-space');
      expect(await bob!.has(id)).to.equal(false);
    }));

  long(it)('resumes after its tab was killed', () =>
    simulateAlone(4, async ({ simulation, files: [alice, bob], volumes, open, crash }) => {
      simulation.setBandwidth(alice!.ring, { uplinkKbps: 8_000 });
      const { id } = await alice!.add(CONTENT);
      const killed = codeOf(bob!.prefetch(id));
      while (bob!.metrics().bytesIn < CONTENT.length / 2) await simulation.sleep(50);
      crash(bob!);
      expect(await killed).to.equal('closed');
      const next = await open({}, volumes[1]);
      expect(await readChecked(next.read(id))).to.equal('ok');
      const twiceBytes = bob!.metrics().bytesIn + next.metrics().bytesIn - CONTENT.length;
      expect(twiceBytes).to.be.within(0, PIECE_BYTES);
    }),
  );

  long(it)('goes on with another reader when the keeper dies', () =>
    simulateAlone(4, async ({ simulation, files: [alice, bob, carol], crash }) => {
      const { id } = await alice!.add(CONTENT);
      await bob!.prefetch(id);
      for (const each of [alice, bob]) simulation.setBandwidth(each!.ring, { uplinkKbps: 8_000 });
      const reading = readChecked(carol!.read(id));
      while (carol!.metrics().bytesIn === 0) await simulation.sleep(50);
      crash(alice!);
      expect(await reading).to.equal('ok');
    }),
  );

  it('learns within three seconds that the keeper is away, or waits for it', () =>
    simulateAlone(4, async ({ simulation, files: [alice, bob], volumes, open, crash }) => {
      const { id } = await alice!.add(CONTENT);
      crash(alice!);
      await simulation.sleep(5_000);
      const beganMs = simulation.nowMs;
      expect(await readChecked(bob!.read(id))).to.equal('away');
      expect(simulation.nowMs - beganMs).to.be.below(3_000);

      const waiting = readChecked(bob!.read(id, { wait: true }));
      await simulation.sleep(20_000);
      await open({}, volumes[0]);
      expect(await waiting).to.equal('ok');
    }));

  long(it)('shares its work with another tab of its browser', () =>
    simulateAlone(2, async ({ files: [alice, bob], volumes, open }) => {
      const { id } = await alice!.add(CONTENT);
      const sibling = await open({}, volumes[1]);
      await bytesOf(bob!.read(id));
      expect(await readChecked(sibling.read(id))).to.equal('ok');
      expect(sibling.metrics().bytesIn).to.equal(0);
    }),
  );
});
