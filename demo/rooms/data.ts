import { Refusal, type Client } from 'tabring/client';
import { actions, collection } from 'tabring/collections';
import type { Tabring } from 'tabring';
import * as v from 'valibot';

/** Raise it with every change of the rules or the actions. */
export const VERSION = 1;
/** The author of the samples, which a peer writes. */
export const CLUB = 'peer';
export const ROOMS = ['Hall', 'Library', 'Workshop'] as const;
export const [OPENING_HOUR, CLOSING_HOUR] = [8, 22];
export const PHOTO_BYTES_MAX = 900_000;

const ID = v.pipe(v.string(), v.maxLength(64));
const TEXT = v.pipe(v.string(), v.nonEmpty(), v.maxLength(500));
const TIME = v.pipe(v.string(), v.isoTimestamp());
const HOUR = v.pipe(v.number(), v.integer(), v.minValue(OPENING_HOUR), v.maxValue(CLOSING_HOUR));
const BYTES = v.pipe(
  v.instance(Uint8Array),
  v.check(bytes => bytes.length <= PHOTO_BYTES_MAX),
);

export const WISH = v.object({
  id: ID,
  room: v.picklist(ROOMS),
  day: v.pipe(v.string(), v.isoDate()),
  from: HOUR,
  to: HOUR,
  title: TEXT,
});
export const NEW_PHOTO = v.object({ id: ID, bytes: BYTES });
const BOOKING = v.object({ ...WISH.entries, who: ID });
const PHOTO = v.object({ ...NEW_PHOTO.entries, who: ID });
const NOTE = v.object({ id: ID, who: ID, at: TIME, text: TEXT });
/** A comment's photo has the comment's id. */
const COMMENT = v.object({ ...NOTE.entries, hasPhoto: v.boolean() });

export type Wish = v.InferOutput<typeof WISH>;
export type Comment = v.InferOutput<typeof COMMENT>;
export type Db = ReturnType<typeof openDb>;

/** The same definitions serve the gateway, on its ring, and every client. */
export function openDb(store: Tabring | Client) {
  const bookings = collection(store, 'bookings', {
    row: BOOKING,
    indexes: { byRoom: ['room', 'day', 'from'] },
    offline: true,
  });
  const comments = collection(store, 'comments', {
    row: COMMENT,
    indexes: { byTime: ['at'] },
    offline: true,
  });
  const photos = collection(store, 'photos', { row: PHOTO });
  const notes = collection(store, 'notes', {
    row: NOTE,
    indexes: { mine: ['who', 'at'] },
    offline: true,
  });
  const club = actions(store, 'club', {
    async book(tx, wish: Wish, { user }) {
      const { room, day, from, to } = wish;
      if (from >= to) throw new Refusal('A booking must end after it begins.');
      const others = await bookings.in(tx).where({ room, day }).all();
      if (others.some(other => other.from < to && from < other.to)) {
        throw new Refusal(`The ${room} is taken at that time.`);
      }
      await bookings.in(tx).insert({ ...wish, who: user.id });
    },
    addPhoto: (tx, photo: v.InferOutput<typeof NEW_PHOTO>, { user }) =>
      photos.in(tx).insert({ ...photo, who: user.id }),
  });
  return { bookings, comments, photos, notes, club };
}

export function newId(): string {
  return crypto.randomUUID();
}

/** Today in this device's time zone, as an ISO date. */
export function today(): string {
  const now = new Date();
  return new Date(now.getTime() - now.getTimezoneOffset() * 60_000).toISOString().slice(0, 10);
}
