import type { Tabring } from 'tabring';
import { allow, serve, type Gateway, type RuleUser } from 'tabring/gateway';
import { openDb, schemasOf, VERSION } from './data.ts';

type Write = { user: RuleUser; before: { who: string; club: string } };

const isOwn = ({ user, before }: Write): boolean => before.who === user.id;
const isOwnOrAdmin = (write: Write): boolean =>
  isOwn(write) || write.user.groups[write.before.club] === 'admin';

/** Makes this peer a gateway. What no rule allows is refused. Each level is the one in the row's club. */
export function serveRooms(
  ring: Tabring,
  firstClub: string,
  onError: (error: unknown) => void,
): Promise<Gateway> {
  const { clubs, bookings, comments, photos, notes, club } = openDb(ring, firstClub);
  const { wish, newPhoto } = schemasOf(firstClub);
  const group = 'club';
  return serve(ring, {
    version: VERSION,
    onError,
    rules: [
      allow(clubs, { group: 'id', read: 'reader', insert: 'admin' }),
      // No insert: only `book` creates bookings, and it checks for overlaps.
      allow(bookings, { group, read: 'reader', delete: isOwnOrAdmin }),
      allow(comments, {
        group,
        author: 'who',
        read: 'reader',
        insert: 'writer',
        delete: isOwnOrAdmin,
      }),
      allow(photos, { group, read: 'reader', list: false, delete: isOwnOrAdmin }),
      allow(notes, {
        group,
        author: 'who',
        read: ({ user }) => ({ who: user.id }),
        insert: 'reader',
        delete: isOwn,
      }),
      allow(club.book, { group, reads: 'groups', call: 'writer', accepts: wish }),
      allow(club.addPhoto, { group, reads: 'groups', call: 'writer', accepts: newPhoto }),
    ],
    fileBytes: 100e6,
    groups: { create: 'reader', newcomers: true },
    presence: { 'club/:group': 'reader' },
  });
}
