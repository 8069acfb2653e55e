import { expect } from 'chai';
import {
  hasPiece,
  PIECE_BYTES,
  type Disk,
  type NewFile,
} from '../../../../src/services/files/disk/index.ts';

/** A new, empty disk. Each call of the result opens it as another tab does. */
export type NewProfile = () => () => Promise<Disk>;

export const MANIFEST = new Uint8Array([1, 2, 3]);

export function pieceOf(seed: number, length = PIECE_BYTES): Uint8Array {
  return new Uint8Array(length).fill(seed).fill(seed + 1, length >> 1);
}

export function fileOf(
  id: string,
  size: number,
  retention: NewFile['retention'] = 'kept',
): NewFile {
  return { id, size, manifest: MANIFEST, retention };
}

export function codeOf(call: Promise<unknown>): Promise<string> {
  return call.then(
    () => 'resolved',
    (error: Error & { code?: string }) => error.code ?? error.name,
  );
}

/** Deep equality is slow for a quarter of a million elements. */
export async function expectPiece(disk: Disk, id: string, index: number, piece: Uint8Array) {
  const read = await disk.read(id, index);
  expect(read?.length, `piece ${index} of ${id}`).to.equal(piece.length);
  expect(read!.findIndex((byte, i) => byte !== piece[i])).to.equal(-1);
}

export function until(disk: Disk, condition: () => boolean): Promise<void> {
  return new Promise(resolve => {
    if (condition()) resolve();
    disk.watch(() => condition() && resolve());
  });
}

/** What every disk must do. */
export function describeDisk(newProfile: NewProfile): void {
  let a: Disk;
  let b: Disk;
  let open: () => Promise<Disk>;

  beforeEach(async () => {
    open = newProfile();
    [a, b] = await Promise.all([open(), open()]);
  });
  afterEach(() => [a, b].forEach(disk => disk.close()));

  it('is one disk in all tabs, which write one file at once', async () => {
    expect(a.id).to.equal(b.id);
    await Promise.all([a, b].map(disk => disk.create(fileOf('f', 9 * PIECE_BYTES + 5))));
    const pieces = Array.from({ length: 10 }, (_, i) => pieceOf(i, i === 9 ? 5 : PIECE_BYTES));
    await Promise.all(pieces.map((piece, i) => (i % 2 ? a : b).write('f', i, piece)));
    await Promise.all([a, b].map(disk => until(disk, () => disk.file('f')?.missing === 0)));
    for (const [i, piece] of pieces.entries()) await expectPiece(i % 3 ? a : b, 'f', i, piece);
    expect(await b.manifest('f')).to.deep.equal(MANIFEST);
    expect((await b.usage()).keptBytes).to.equal(9 * PIECE_BYTES + 5);
  });

  it('resumes a file after it was closed, and keeps its note', async () => {
    expect(await a.readNote()).to.equal(undefined);
    await a.create(fileOf('f', 3 * PIECE_BYTES));
    await a.write('f', 2, pieceOf(2));
    await a.writeNote({ share: 0.5 });
    a.close();
    expect(await codeOf(a.read('f', 2))).to.equal('closed');
    a = await open();
    await a.create(fileOf('f', 3 * PIECE_BYTES, 'cache'));
    expect(a.file('f')).to.include({ missing: 2, retention: 'kept' });
    expect(await a.read('f', 1)).to.equal(null);
    await expectPiece(a, 'f', 2, pieceOf(2));
    expect(await a.readNote()).to.deep.equal({ share: 0.5 });
  });

  it('commits drafts of no, one and several pieces, whether their size is known or not', async () => {
    for (const lengths of [[], [7], [PIECE_BYTES], [PIECE_BYTES, PIECE_BYTES, 1]]) {
      const size = lengths.reduce((sum, length) => sum + length, 0);
      for (const expected of [undefined, size, size + 2 * PIECE_BYTES]) {
        const id = `${size} of ${expected}`;
        const draft = await a.draft(expected);
        for (const [i, length] of lengths.entries()) await draft.append(pieceOf(i, length));
        await draft.commit({ id, manifest: MANIFEST, retention: 'cache' });
        await draft.abort();
        expect(a.file(id)).to.include({ size, missing: 0 });
        for (const [i, length] of lengths.entries()) {
          await expectPiece(b, id, i, pieceOf(i, length));
        }
      }
    }
  });

  it('completes a kept download with a draft of the same file', async () => {
    await a.create(fileOf('f', 2 * PIECE_BYTES));
    await a.write('f', 0, pieceOf(9));
    const draft = await b.draft();
    for (const i of [0, 1]) await draft.append(pieceOf(i));
    await draft.commit({ id: 'f', manifest: MANIFEST, retention: 'cache' });
    expect(b.file('f')).to.include({ missing: 0, retention: 'kept' });
    await expectPiece(a, 'f', 0, pieceOf(0));
  });

  it('discards a piece, changes a retention and removes a file', async () => {
    for (const length of [10, PIECE_BYTES]) {
      await a.create(fileOf('f', length === 10 ? 10 : 2 * PIECE_BYTES));
      await a.write('f', 0, pieceOf(1, length));
      await b.discard('f', 0);
      expect(hasPiece(b.file('f'), 0)).to.equal(false);
      expect(await b.read('f', 0)).to.equal(null);
      await b.write('f', 0, pieceOf(2, length));
      await expectPiece(a, 'f', 0, pieceOf(2, length));
      await b.retain('f', 'cache');
      expect(await a.exclusive('f', async () => a.file('f')?.retention)).to.equal('cache');
      await b.remove('f');
      expect(await codeOf(a.write('f', 0, pieceOf(1, length)))).to.equal('not-found');
      expect(await codeOf(a.retain('f', 'kept'))).to.equal('not-found');
      expect([await a.manifest('f'), await a.read('f', 0), a.files()]).to.deep.equal([
        null,
        null,
        [],
      ]);
    }
  });

  it('refuses a piece that the file cannot have, and a file that cannot fit', async () => {
    await a.create(fileOf('f', PIECE_BYTES + 1, 'cache'));
    expect(await codeOf(a.write('f', 1, pieceOf(1, 2)))).to.equal('RangeError');
    expect(await codeOf(a.write('f', 2, pieceOf(1)))).to.equal('RangeError');
    expect(await codeOf(a.create(fileOf('huge', 1e13)))).to.equal('no-space');
    expect(await codeOf(a.draft(1e13))).to.equal('no-space');
    expect(a.files().map(({ id }) => id)).to.deep.equal(['f']);
  });

  it('is served by one tab at a time', async () => {
    const first = await new Promise<AbortSignal>(resolve => a.serve(resolve));
    const second = new Promise<boolean>(resolve => b.serve(() => resolve(first.aborted)));
    await b.exclusive('a pause', () => b.usage());
    a.close();
    expect(await second).to.equal(true);
  });

  it('runs exclusive work in turns, and frees the lock of a closed tab', async () => {
    await a.writeNote(0);
    const add = (disk: Disk): Promise<void> =>
      disk.exclusive('n', async () => disk.writeNote(Number(await disk.readNote()) + 1));
    await Promise.all([a, b, a, b].map(add));
    await new Promise(resolve => void a.exclusive('n', () => new Promise(() => resolve(null))));
    const last = add(b);
    a.close();
    await last;
    expect(await b.readNote()).to.equal(5);
  });
}
