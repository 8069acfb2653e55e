import { Refusal, type Client } from 'tabring/client';
import { actions, collection } from 'tabring/collections';
import type { Tabring } from 'tabring';
import * as v from 'valibot';

/** Raise it with every change of the rules or the actions. */
export const VERSION = 2;
/** The author of the samples, which a peer writes. */
export const CLUB = 'peer';
export const ROOMS = ['Hall', 'Library', 'Workshop'] as const;
export const OPENING_HOUR = 8;
export const CLOSING_HOUR = 22;

const ID = v.pipe(v.string(), v.maxLength(64));
const TEXT = v.pipe(v.string(), v.nonEmpty(), v.maxLength(500));
const TIME = v.pipe(v.string(), v.isoTimestamp());
const HOUR = v.pipe(v.number(), v.integer(), v.minValue(OPENING_HOUR), v.maxValue(CLOSING_HOUR));
const BYTES = v.pipe(
  v.instance(Uint8Array),
  v.check(bytes => bytes.length <= 900_000),
);

/** Rows and edits from before there were clubs name none. They belong to `firstClub`, which only the host knows. */
export function schemasOf(firstClub: string) {
  const common = { id: ID, club: v.optional(ID, firstClub) };
  const wish = v.object({
    ...common,
    room: v.picklist(ROOMS),
    day: v.pipe(v.string(), v.isoDate()),
    from: HOUR,
    to: HOUR,
    title: TEXT,
  });
  const newPhoto = v.object({ ...common, bytes: BYTES });
  const note = v.object({ ...common, who: ID, at: TIME, text: TEXT });
  const comment = v.object({
    ...note.entries,
    photo: v.optional(v.object({ id: ID, size: v.number() })),
    /** From before there were attachments: the row of `photos` with the comment's id has its photo. */
    hasPhoto: v.optional(v.boolean()),
  });
  return { wish, newPhoto, note, comment };
}

type Output<Name extends keyof Schemas> = v.InferOutput<Schemas[Name]>;
type Schemas = ReturnType<typeof schemasOf>;

export type Wish = Output<'wish'>;
export type Comment = Output<'comment'>;
export type Db = ReturnType<typeof openDb>;

/** The same definitions serve the gateway, on its ring, and every client. Each club is a group. */
export function openDb(store: Tabring | Client, firstClub = '') {
  const schemas = schemasOf(firstClub);
  const clubs = collection(store, 'clubs', {
    row: v.object({ id: ID, name: TEXT }),
    offline: true,
  });
  const bookings = collection(store, 'bookings', {
    row: v.object({ ...schemas.wish.entries, who: ID }),
    indexes: { byRoom: ['club', 'room', 'day', 'from'] },
    offline: true,
  });
  const comments = collection(store, 'comments', {
    row: schemas.comment,
    indexes: { byTime: ['club', 'at'] },
    files: ['photo'],
    offline: true,
  });
  const photos = collection(store, 'photos', {
    row: v.object({ ...schemas.newPhoto.entries, who: ID }),
  });
  const notes = collection(store, 'notes', {
    row: schemas.note,
    indexes: { mine: ['club', 'who', 'at'] },
    offline: true,
  });
  const club = actions(store, 'club', {
    async book(tx, wish: Wish, { user }) {
      const { room, day, from, to } = wish;
      if (from >= to) throw new Refusal('A booking must end after it begins.');
      const others = await bookings
        .in(tx)
        .where({ club: wish.club ?? firstClub, room, day })
        .all();
      if (others.some(other => other.from < to && from < other.to)) {
        throw new Refusal(`The ${room} is taken at that time.`);
      }
      await bookings.in(tx).insert({ ...wish, who: user.id });
    },
    // Only for the outboxes of earlier pages.
    addPhoto: (tx, photo: Output<'newPhoto'>, { user }) =>
      photos.in(tx).insert({ ...photo, who: user.id }),
  });
  const files = 'files' in store ? store.files : null;
  return { clubs, bookings, comments, photos, notes, club, files };
}

export function newId(): string {
  return crypto.randomUUID();
}

/** Today in this device's time zone, as an ISO date. */
export function today(): string {
  const now = new Date();
  return new Date(now.getTime() - now.getTimezoneOffset() * 60_000).toISOString().slice(0, 10);
}
