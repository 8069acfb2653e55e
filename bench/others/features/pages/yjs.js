import { IndexeddbPersistence } from 'y-indexeddb';
import { WebsocketProvider } from 'y-websocket';
import { Doc, UndoManager } from 'yjs';
import { TimedShop } from './page.ts';

const latestFirst = (a, b) => (a.day < b.day ? 1 : a.day > b.day ? -1 : 0);

/** Yjs has no indexes, so each query looks at all rows. */
function callsOf(map) {
  const all = () => [...map.values()];
  const before = day => all().filter(row => row.day < day);
  const latest = (rows, size) => rows.sort(latestFirst).slice(0, size);
  const ofCustomer = name => all().filter(row => row.customer === name);
  const forAll = async (rows, change) => map.doc.transact(() => rows.forEach(change));
  return {
    insertAll: rows => forAll(rows, row => map.set(row.id, row)),
    insert: async row => map.set(row.id, row),
    update: async (id, cents) => map.set(id, { ...map.get(id), cents }),
    get: async id => map.get(id),
    page: async (customer, size) => latest(ofCustomer(customer), size),
    all: async () => all(),
    countBefore: async day => before(day).length,
    deleteBefore: day => forAll(before(day), row => map.delete(row.id)),
    observe(size, tell) {
      const show = () => tell(latest(all(), size));
      map.observe(show);
      show();
      return () => map.unobserve(show);
    },
  };
}

/** @returns {Promise<import('./shop.ts').Shop>} */
async function open() {
  const doc = new Doc();
  await new IndexeddbPersistence('bench', doc).whenSynced;
  return {
    orders: callsOf(doc.getMap('orders')),
    async history() {
      const map = doc.getMap('recorded');
      const manager = new UndoManager(map, { captureTimeout: 0 });
      const { insertAll, update, get } = callsOf(map);
      return { insertAll, update, get, undo: async () => manager.undo() };
    },
  };
}

/** The server has one document, so each list is a map of its own. */
function connect(server, name) {
  const doc = new Doc();
  const provider = new WebsocketProvider(server, 'bench', doc, { connect: false });
  const sync = () =>
    new Promise(resolve => {
      provider.once('sync', resolve);
      provider.connect();
    });
  return { calls: callsOf(doc.getMap(name)), sync };
}

async function share(server) {
  const name = crypto.randomUUID();
  const { calls, sync } = connect(server, name);
  return { ...calls, link: () => sync().then(() => name) };
}

async function follow(server, name) {
  const { calls, sync } = connect(server, name);
  await sync();
  return calls;
}

window.shop = new TimedShop({ open, share, follow });
