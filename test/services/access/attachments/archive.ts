import { createHash } from 'node:crypto';
import { expect } from 'chai';
import * as v from 'valibot';
import type { Tabring } from '../../../../src/index.ts';
import { allow, type Rule } from '../../../../src/services/access/gateway/index.ts';
import {
  actions,
  collection,
  type Attachment,
  type PartitionStore,
} from '../../../../src/services/collections/index.ts';
import { PIECE_BYTES } from '../../../../src/services/files/disk/disk.ts';
import { createManifest } from '../../../../src/services/files/manifest.ts';
import { Club, type Post, type ServeChoices } from '../club.ts';
import { pinFaults } from '../../collections/attachments/pin-faults.ts';
import type { RawClient } from '../raw-client.ts';

export { PIECE_BYTES };

const File = v.object({ id: v.string(), size: v.number(), name: v.optional(v.string()) });
const Doc = v.object({
  id: v.string(),
  who: v.string(),
  title: v.optional(v.string()),
  folder: v.nullish(v.string()),
  file: v.nullish(File),
});
const Filing = v.object({ id: v.string(), file: File });

/** Everybody reads `shared`. A row of `own` is its author's. */
export function openArchive(store: PartitionStore, offline = false) {
  const folders = collection(store, 'folders', { row: v.object({ id: v.string() }), offline });
  const shared = collection(store, 'shared', {
    row: Doc,
    files: ['file'],
    references: { folder: { to: folders, onDelete: 'cascade' } },
    offline,
  });
  const own = collection(store, 'own', {
    row: Doc,
    files: ['file'],
    indexes: { mine: ['who'] },
    unique: { title: ['who', 'title'] },
    offline,
  });
  const scores = collection(store, 'scores', {
    row: v.object({ id: v.string(), group: v.string(), file: File }),
    files: ['file'],
    indexes: { group: ['group'] },
  });
  const clerk = actions(store, 'clerk', {
    async file(tx, { id, file }: v.InferOutput<typeof Filing>, { user }) {
      await shared.in(tx).insert({ id, who: user.id, file });
      return `filed ${id}`;
    },
    async count(tx) {
      return (await shared.in(tx).where({}).all()).length;
    },
    async publish(tx, id: string) {
      const row = await own.in(tx).get(id);
      await own.in(tx).delete(id);
      await shared.in(tx).insert(row!);
    },
  });
  return { folders, shared, own, scores, clerk };
}

export function archiveRules(ring: Tabring): Rule[] {
  const { folders, shared, own, scores, clerk } = openArchive(ring);
  const writes = { insert: 'writer', update: 'writer', delete: 'writer' } as const;
  return [
    allow(folders, { read: 'reader', ...writes }),
    allow(shared, { read: 'reader', ...writes }),
    allow(own, { author: 'who', read: ({ user }) => ({ who: user.id }), ...writes }),
    allow(scores, { group: 'group', read: 'reader', ...writes }),
    allow(clerk.file, { call: 'writer', accepts: Filing, returns: true }),
    allow(clerk.count, { call: 'writer', accepts: v.undefined(), returns: true }),
    allow(clerk.publish, { call: 'writer', accepts: v.string() }),
  ];
}

export const ARCHIVE: ServeChoices = { rules: (_, ring) => archiveRules(ring) };

/** Runs a test, and then checks that pins and counters equal the rows. */
export function withArchive(
  test: (club: Club, post: Post) => Promise<unknown>,
  choices: ServeChoices = {},
): Promise<void> {
  const run = async (club: Club, post: Post): Promise<void> => {
    await test(club, post);
    const { ring, door } = club.posts.findLast(one => !one.door.isDown) ?? post;
    const { shared, own, scores } = openArchive(ring);
    if (!door.isDown) {
      expect(await pinFaults(ring, [shared, own, scores], ['file'])).to.deep.equal([]);
    }
  };
  return Club.run(run, { ...ARCHIVE, ...choices });
}

/** No two pieces are equal. */
export function bytesOf(size: number, seed = 1): Uint8Array<ArrayBuffer> {
  const bytes = new Uint8Array(size);
  for (let [at, state] = [0, seed]; at < size; at++) {
    bytes[at] = (state = (Math.imul(state, 1_103_515_245) + 12_345) | 0) >>> 24;
  }
  return bytes;
}

export const blobOf = (size: number, seed = 1): Blob => new Blob([bytesOf(size, seed)]);

export const digest = (bytes: Uint8Array): string =>
  createHash('sha256').update(bytes).digest('hex');

export async function digestOf({ sim }: Club, reading: Promise<Blob>): Promise<string> {
  return digest(new Uint8Array(await sim.external((await reading).arrayBuffer())));
}

/** What a client sends for these bytes. */
export function wireOf(bytes: Uint8Array) {
  const pieces = Array.from({ length: Math.ceil(bytes.length / PIECE_BYTES) }, (_, at) =>
    bytes.slice(at * PIECE_BYTES, (at + 1) * PIECE_BYTES),
  );
  const hashes = pieces.map(piece => createHash('sha256').update(piece).digest());
  const { bytes: manifest } = createManifest(bytes.length, hashes);
  const file: Attachment = { id: digest(manifest), size: bytes.length };
  return { pieces, manifest, file };
}

/** Returns the code of the first call that fails, or `ok`. */
export async function rawUpload(raw: RawClient, bytes: Uint8Array): Promise<string> {
  const { pieces, manifest, file } = wireOf(bytes);
  const first = await raw.call({ type: 'upload', manifest });
  if (first.code !== 'ok') return first.code;
  for (const [index, piece] of first.value === null ? [] : pieces.entries()) {
    const { code } = await raw.call({ type: 'uploadPiece', file: file.id, index, bytes: piece });
    if (code !== 'ok') return code;
  }
  return (await raw.call({ type: 'upload', manifest })).code;
}
