import { IndexeddbPersistence } from 'y-indexeddb';
import { WebsocketProvider } from 'y-websocket';
import { Doc } from 'yjs';
import { List, SERVER, SHOWN_COUNT, type Club, type Expense } from './club.ts';

/** A row is one value of a map, which is the cheapest form. Yjs has no indexes, so each drawing sorts the rows. */
async function open(): Promise<Club> {
  const doc = new Doc();
  const [expenses, list] = [doc.getMap<Expense>('expenses'), new List()];
  expenses.observe(() =>
    list.draw([...expenses.values()].sort((a, b) => b.at - a.at).slice(0, SHOWN_COUNT)),
  );
  // First the disk, so that the server sends only what is missing.
  await new IndexeddbPersistence('club', doc).whenSynced;
  new WebsocketProvider(`ws://${SERVER}`, 'club', doc, { connect: false }).connect();
  return {
    untilShown: list.untilShown,
    fill: async rows => doc.transact(() => rows.forEach(row => expenses.set(row.id, row))),
    add: async row => void expenses.set(row.id, row),
  };
}

window.club = open();
