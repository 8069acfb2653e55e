import { expect } from 'chai';
import { drive, type Drive } from '../../../src/apps/drive/index.ts';
import type { Row } from '../../../src/apps/drive/rows.ts';
import { Tree } from '../../../src/apps/drive/tree.ts';
import type { Files } from '../../../src/services/files/index.ts';
import {
  bytesOf,
  simulateFiles,
  type FilesWorld,
  type WorldOptions,
} from '../../services/files/world.ts';

/** Names that must stay text: both Unicode forms are tested apart, because a drive makes them one. */
export const ODD_NAMES = [
  'Caf\u00e9.txt',
  '👩‍👩‍👧 🎉.txt',
  `${'長'.repeat(251)}.txt`,
  `${'長'.repeat(250)}a.txt`,
  '...',
  '..\\..\\evil.txt',
  '<img src=x onerror=alert(1)>.html',
  'C:',
  'CON',
  'nul.txt',
  'ends with a dot.',
  ' a\tb\n"c"|?* ',
  '__proto__',
];

export type Drives = readonly [Drive, Drive, Drive, ...Drive[]];

export function withDrives(
  count: number,
  test: (drives: Drives, world: FilesWorld) => Promise<void>,
  { simulation, ...options }: WorldOptions = {},
): Promise<string> {
  return simulateFiles(
    count,
    world => test(world.files.map(files => drive(files, 'team')) as unknown as Drives, world),
    { ...options, simulation: { slotCount: 4, hasCodec: false, ...simulation } },
  );
}

/** A drive whose committed pins are recorded, by file. */
export function withPins(files: Files): { team: Drive; pinned: () => Promise<string[]> } {
  const pins = 'recorded pins';
  const recording = new Proxy(files, {
    get(target, name: keyof Files) {
      const member = target[name];
      if (name !== 'in') return typeof member === 'function' ? member.bind(target) : member;
      return (tx => ({
        pin: (id, by) =>
          target
            .in(tx)
            .pin(id, by)
            .then(() => tx.set(pins).add(`${id} ${by}`)),
        unpin: (id, by) =>
          target
            .in(tx)
            .unpin(id, by)
            .then(() => tx.set(pins).remove(`${id} ${by}`)),
      })) satisfies Files['in'];
    },
  });
  const pinned = async (): Promise<string[]> =>
    (await files.ring.set<string>(pins).values()).map(pin => pin.slice(0, 64));
  return { team: drive(recording, 'pinned'), pinned };
}

export async function collect<T>(items: AsyncIterable<T>): Promise<T[]> {
  const all: T[] = [];
  for await (const item of items) all.push(item);
  return all;
}

/** All paths, sorted. Those of folders end with a slash. */
export async function pathsOf(team: Drive): Promise<string[]> {
  const entries = await collect(team.walk());
  return entries.map(({ path, kind }) => (kind === 'folder' ? `${path}/` : path)).sort();
}

export async function textOf(team: Drive, path: string): Promise<string> {
  return new TextDecoder().decode(await bytesOf(await team.read(path)));
}

/** A file's `data` that needs no real time to read. */
export function dataOf(content: string | Uint8Array): { stream(): ReadableStream<Uint8Array> } {
  const bytes = typeof content === 'string' ? new TextEncoder().encode(content) : content;
  return {
    stream: () =>
      new ReadableStream({
        start(controller) {
          controller.enqueue(bytes);
          controller.close();
        },
      }),
  };
}

export async function rowsOf({ files, name }: Drive): Promise<Row[]> {
  const { rows } = new Tree(files, name);
  const all = await rows.where({}).all();
  await rows.close();
  return all;
}

/** The stored rows form a tree: each has a place, and its parents lead to the root or the trash. */
export async function expectTree(team: Drive): Promise<void> {
  const rows = await rowsOf(team);
  const parents = new Map(rows.map(({ id, parent }) => [id, parent]));
  for (const { id, name, place } of rows) {
    let top = id;
    for (let steps = 0; parents.has(top) && steps <= rows.length; steps++) top = parents.get(top)!;
    expect(top, `the top of ${name}`).to.be.oneOf(['root', 'trash']);
    expect(place, `the place of ${name}`).to.be.a('string');
  }
}

/** The entries of an uncompressed zip, from its central directory. */
export function unzip(bytes: Uint8Array): Map<string, Buffer> {
  const zip = Buffer.from(bytes);
  const entries = new Map<string, Buffer>();
  let at = zip.readUInt32LE(zip.length - 6);
  for (let left = zip.readUInt16LE(zip.length - 12); left > 0; left--) {
    const [size, nameLength] = [zip.readUInt32LE(at + 20), zip.readUInt16LE(at + 28)];
    const start = zip.readUInt32LE(at + 42) + 30 + nameLength;
    entries.set(
      zip.toString('utf8', at + 46, at + 46 + nameLength),
      zip.subarray(start, start + size),
    );
    at += 46 + nameLength + zip.readUInt16LE(at + 30);
  }
  return entries;
}
