import type { Tabring } from 'tabring';
import { serve } from 'tabring/gateway';
import { CLUB, openDb, today, type Db } from './data.ts';

/** Written last, so that a crash repeats the founding. */
const KEY = 'rooms/first-club';

/** Founds the club unless it exists. The people and rows from before there were clubs belong to it. */
export async function firstClub(ring: Tabring, onError: (error: unknown) => void): Promise<string> {
  const known = await ring.get<string>(KEY);
  if (known) return known;
  // With a version below that of every page, it serves no guest who would be refused for lack of a club.
  const gateway = await serve(ring, { version: 0, rules: [], groups: {}, onError });
  try {
    await gateway.create();
    const [found] = await gateway.groups.list();
    const { id } = found ?? (await gateway.groups.create());
    const people = await gateway.people.list();
    for (const { id: person, level } of people) {
      if (level !== 'visitor') await gateway.groups.setLevel(id, person, level);
    }
    const db = openDb(ring, id);
    await Promise.all([db.bookings, db.comments, db.notes].map(each => each.ready()));
    await db.clubs.put({ id, name: 'The club' });
    if (people.length === 0) await addSamples(ring, db);
    await ring.put(KEY, id);
    return id;
  } finally {
    await gateway.close();
  }
}

function addSamples(ring: Tabring, { bookings, comments }: Db): Promise<void> {
  const common = { who: CLUB, day: today() };
  const text = 'Welcome. The key to the Workshop hangs beside the kitchen door.';
  return ring.transaction(async tx => {
    await bookings
      .in(tx)
      .put({ ...common, id: 'choir', room: 'Hall', from: 18, to: 20, title: 'Choir practice' });
    await bookings
      .in(tx)
      .put({ ...common, id: 'repair', room: 'Workshop', from: 14, to: 17, title: 'Repair café' });
    await comments.in(tx).put({ id: 'welcome', who: CLUB, at: new Date().toISOString(), text });
  });
}
