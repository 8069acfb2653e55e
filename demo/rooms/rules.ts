import type { Tabring } from 'tabring';
import { allow, serve, type Gateway } from 'tabring/gateway';
import { NEW_PHOTO, openDb, VERSION, WISH } from './data.ts';

type Write = { user: { id: string; level: string }; before: { who: string } };

const isOwn = ({ user, before }: Write): boolean => before.who === user.id;
const isOwnOrAdmin = (write: Write): boolean => isOwn(write) || write.user.level === 'admin';

/** Makes this peer a gateway. What no rule allows is refused. */
export function serveRooms(ring: Tabring, onError: (error: unknown) => void): Promise<Gateway> {
  const { bookings, comments, photos, notes, club } = openDb(ring);
  return serve(ring, {
    version: VERSION,
    onError,
    rules: [
      // No insert: only `book` creates bookings, and it checks for overlaps.
      allow(bookings, { read: 'reader', delete: isOwnOrAdmin }),
      allow(comments, { author: 'who', read: 'reader', insert: 'writer', delete: isOwnOrAdmin }),
      allow(photos, { read: 'reader', list: false, delete: isOwnOrAdmin }),
      allow(notes, {
        author: 'who',
        read: ({ user }) => ({ who: user.id }),
        insert: 'reader',
        delete: isOwn,
      }),
      allow(club.book, { call: 'writer', accepts: WISH }),
      allow(club.addPhoto, { call: 'writer', accepts: NEW_PHOTO }),
    ],
    presence: { club: 'reader' },
  });
}
