import { Dexie, liveQuery } from 'dexie';
import { TimedShop } from './page.ts';

/** @returns {Promise<import('./shop.ts').Shop>} */
async function open() {
  const database = new Dexie('bench');
  database.version(1).stores({ orders: 'id, [customer+day], day' });
  await database.open();

  const orders = database.table('orders');
  const before = day => orders.where('day').below(day);
  const ofCustomer = name => orders.where('[customer+day]').between([name], [name, Dexie.maxKey]);
  return {
    orders: {
      insertAll: rows => orders.bulkAdd(rows),
      insert: row => orders.add(row),
      update: (id, cents) => orders.update(id, { cents }),
      get: id => orders.get(id),
      page: (customer, size) => ofCustomer(customer).reverse().limit(size).toArray(),
      all: () => orders.toArray(),
      countBefore: day => before(day).count(),
      deleteBefore: day => before(day).delete(),
      observe(size, tell) {
        const latest = liveQuery(() => orders.orderBy('day').reverse().limit(size).toArray());
        const subscription = latest.subscribe(tell);
        return () => subscription.unsubscribe();
      },
    },
    attachments: async () => ({
      attach: (id, photo) => orders.update(id, { photo }),
      read: async id => (await orders.get(id)).photo,
    }),
  };
}

window.shop = new TimedShop({ open });
