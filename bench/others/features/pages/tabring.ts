import type { LitElement } from 'lit';
import { Tabring } from '../../../../src/index.ts';
import { collection, type Collection } from '../../../../src/services/collections/index.ts';
import type { Order } from '../orders.ts';
import { TimedShop } from './page.ts';
import type { Attachments, History, Orders, Shared, Shop } from './shop.ts';

type Row = Omit<Order, 'photo'> & { readonly photo?: { id: string; size: number } };

const OPTIONS = {
  indexes: { byCustomer: ['customer', 'day'], byDay: ['day'] },
  files: ['photo'],
} as const;

/** A call may take this long, however many rows it is about. */
const PATIENCE = { timeoutMs: 600_000 };

function callsOf(orders: Collection<Row>): Orders {
  const before = (day: string) => orders.where({ day: { to: day } });
  return {
    insertAll: rows => orders.insertAll(rows as Row[], PATIENCE),
    insert: row => orders.insert(row as Row),
    update: (id, cents) => orders.update(id, { cents }),
    get: id => orders.get(id),
    async page(customer, size) {
      return (await orders.where({ customer }).orderBy('day', 'desc').page({ size })).rows;
    },
    all: () => orders.where({}).all(),
    countBefore: day => before(day).count(),
    deleteBefore: day => before(day).delete(PATIENCE),
    observe: (size, tell) => orders.where({}).orderBy('day', 'desc').observe(tell, { size }),
  };
}

/** Appends the element, and resolves when it has rendered this part. */
function untilRendered(element: LitElement, part: string): Promise<Element> {
  document.body.append(element);

  return new Promise(resolve => {
    const observer = new MutationObserver(() => {
      if (!element.renderRoot.querySelector(`[part=${part}]`)) return;
      observer.disconnect();
      resolve(element);
    });
    observer.observe(element.renderRoot, { subtree: true, childList: true });
  });
}

async function openAttachments(ring: Tabring, orders: Collection<Row>): Promise<Attachments> {
  const { openFiles } = await import('../../../../src/services/files/index.ts');
  const files = await openFiles(ring);
  return {
    async attach(rowId, photo) {
      const { id, size } = await files.add(photo);
      await orders.update(rowId, { photo: { id, size } });
    },
    read: id => orders.file(id, 'photo'),
  };
}

async function openHistory(ring: Tabring): Promise<History> {
  const { history } = await import('../../../../src/services/collections/history/index.ts');
  const orders = collection<Row>(ring, 'recorded', OPTIONS);
  const log = history(ring, { of: [orders], author: 'Ann' });
  return {
    ...callsOf(orders),
    async undo() {
      const { entries } = await log.page({ size: 1 });
      await log.revert(entries[0]?.id ?? '');
    },
    page: async size => (await log.page({ size })).entries.length,
    async show() {
      const { RingHistory } =
        await import('../../../../src/services/collections/elements/ring-history/index.ts');
      return untilRendered(Object.assign(new RingHistory(), { history: log }), 'entry');
    },
  };
}

async function open(): Promise<Shop> {
  const ring = await Tabring.join({ network: 'bench of features' });
  const orders = collection<Row>(ring, 'orders', OPTIONS);
  return {
    orders: callsOf(orders),
    attachments: () => openAttachments(ring, orders),
    history: () => openHistory(ring),
    async show() {
      const { RingData } = await import('../../../../src/data-browser/index.ts');
      return untilRendered(Object.assign(new RingData(), { ring }), 'rows');
    },
  };
}

async function share(signaling: string): Promise<Shared> {
  const { publish } = await import('../../../../src/services/views/index.ts');
  const secret = Tabring.newSecret();
  const ring = await Tabring.join({ network: 'bench of views', secret, signaling, vault: true });
  const orders = collection<Row>(ring, 'orders');
  const shown = publish(ring, 'orders', async tx => ({
    orders: await orders.in(tx).where({}).all(),
  }));
  return { ...callsOf(orders), link: () => shown.link() };
}

async function follow(signaling: string, secret: string): Promise<Orders> {
  const { openView } = await import('../../../../src/services/views/index.ts');
  return callsOf(collection<Row>(await openView({ signaling, secret }), 'orders'));
}

window.shop = new TimedShop({ open, share, follow });
