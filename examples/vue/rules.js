import { allow, serve } from 'tabring/gateway';
import { Choice, NewShift, openDb } from './db.js';

const group = 'team';
const isOwnName = ({ user, after }) => after.id === `${after.team}/${user.id}`;
const isOwnOrAdmin = ({ user, before }) =>
  before.who === user.id || user.groups[before.team] === 'admin';

/** A team's admins plan its shifts, and its writers sign up. Only the office loads this module. */
export function servePlanner(ring) {
  const db = openDb(ring, { offline: false });
  return serve(ring, {
    groups: { create: 'reader', newcomers: true },
    fileBytes: 50e6,
    rules: [
      allow(db.teams, { group: 'id', read: 'reader', insert: 'admin' }),
      allow(db.names, {
        group,
        author: 'who',
        read: 'reader',
        insert: isOwnName,
        update: isOwnName,
      }),
      allow(db.shifts, { group, read: 'reader', update: 'admin', delete: 'admin' }),
      allow(db.signups, { group, read: 'reader', delete: isOwnOrAdmin }),
      allow(db.add, { group, reads: 'groups', call: 'admin', accepts: NewShift }),
      allow(db.signUp, { group, reads: 'groups', call: 'writer', accepts: Choice, returns: true }),
    ],
  });
}
