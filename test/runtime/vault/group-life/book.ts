// The application of the group: an expense book with offline collections, actions, photos and a shared note.
import * as v from 'valibot';
import type { Tabring } from '../../../../src/index.ts';
import { actions, collection, outbox } from '../../../../src/services/collections/index.ts';
import { openFiles } from '../../../../src/services/files/index.ts';
import { Random } from '../../../../src/simulation/index.ts';
import { Editor, type Scene } from './editor.ts';

export type Photo = { readonly id: string; readonly size: number };

export type Entry = {
  readonly id: string;
  readonly atMs: number;
  /** Version 1 of the page calls this field `what`. */
  readonly title?: string;
  readonly what?: string;
  /** Names the debt that a payment settles; empty in an expense. */
  readonly pair: string;
  readonly photo?: Photo | null;
};

export type Book = ReturnType<typeof openBook>;

/** Bytes that do not compress, and follow from the number. */
export function noise(number: number, length: number): Uint8Array<ArrayBuffer> {
  const random = new Random(number);
  return new Uint8Array(length).map(() => random.below(256));
}

/** Each action gets the number of its edit in the ledger, by which the outbox's lists are read. */
export function openBook(
  group: Scene,
  ring: Tabring,
  version: number,
  onError: (error: unknown) => void,
) {
  const field = version > 0 ? 'what' : 'title';
  const row = v.object({
    id: v.string(),
    atMs: v.number(),
    [field]: v.string(),
    pair: v.optional(v.string(), ''),
    photo: v.nullish(v.object({ id: v.string(), size: v.number() })),
  });
  const upgrade = ({ title, ...rest }: Entry) => ({ ...rest, what: title });
  const entries = collection<Entry>(ring, 'entries', {
    row,
    indexes: { byTime: ['atMs'], byPair: ['pair'] },
    files: ['photo'],
    offline: true,
    onError,
    ...(version > 0 && { version, upgrade }),
  });
  const info = collection<{ id: string; cents: number }>(ring, 'info', { offline: true, onError });
  const money = actions(ring, 'money', {
    async edit(tx, change: { edit: number; id: string; text?: string; photo?: Photo | null }) {
      const { id, text, photo } = change;
      await entries.in(tx).update(id, text ? { [field]: text } : { photo });
    },
    async payIn(tx, { cents }: { edit: number; cents: number }) {
      const kitty = await info.in(tx).get('kitty');
      await info.in(tx).update('kitty', { cents: kitty!.cents + cents });
    },
    async settle(tx, { edit, pair }: { edit: number; pair: string }) {
      if (await entries.in(tx).where({ pair }).first()) throw new Error('paid already');
      await entries.in(tx).insert({ id: tx.id('payment'), atMs: 0, [field]: String(edit), pair });
    },
  });
  return {
    ...{ ring, field, entries, info, money },
    editor: new Editor(group, ring, onError),
    box: outbox(ring, { onError }),
    add: (id: string, photo?: Photo) =>
      entries.insert({
        id,
        atMs: ring.environment.wallMs(),
        [field]: id,
        pair: '',
        ...(photo && { photo }),
      }),
    async addPhoto(number: number, length: number): Promise<Photo> {
      const { id, size } = await (await openFiles(ring)).add(new Blob([noise(number, length)]));
      return { id, size };
    },
  } as const;
}
