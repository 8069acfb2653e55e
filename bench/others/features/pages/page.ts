import { nowMs, rest, timed } from '../../pages/clock.ts';
import { DAY_COUNT, dayOf, ordersOf, type Order } from '../orders.ts';
import type { Orders, Shared, Shop, ShopLibrary } from './shop.ts';

const SAMPLE_COUNT = 20;
/** For calls whose work grows with the collection. */
const LARGE_SAMPLE_COUNT = 3;
const PAGE_SIZE = 50;
const PHOTO_BYTES = 500_000;

/** What a library has left to do after a large call would be in the way of the next measurement. */
const SETTLE_MS = 2_000;

/** Above all amounts of `ordersOf`. */
const NEW_CENTS = 100_000;

type Times = Record<string, readonly number[]>;

function check(isRight: boolean, what: string): void {
  if (!isRight) throw new Error(`${what} has a wrong result`);
}

/** A live query of the latest orders, whose rows can be awaited. */
class List {
  rows: readonly Order[] = [];
  readonly #stop: () => void;
  #onRows = (): void => {};

  constructor(orders: Pick<Orders, 'observe'>) {
    this.#stop = orders.observe(PAGE_SIZE, rows => {
      this.rows = rows;
      this.#onRows();
    });
  }

  untilFull(): Promise<void> {
    return this.#until(() => this.rows.length === PAGE_SIZE);
  }

  untilShown(cents: number): Promise<void> {
    return this.#until(() => this.rows.some(row => row.cents === cents));
  }

  close(): void {
    this.#stop();
  }

  #until(isShown: () => boolean): Promise<void> {
    return new Promise(resolve => {
      this.#onRows = () => {
        if (isShown()) resolve();
      };
      this.#onRows();
    });
  }
}

/** Times the calls of a library, in the same way for all of them, and checks their results. */
export class TimedShop {
  readonly #library: ShopLibrary;
  #shop: Promise<Shop> | undefined;
  #shared: Shared | undefined;
  #followed: List | undefined;

  constructor(library: ShopLibrary) {
    this.#library = library;
  }

  async fill(count: number): Promise<Times> {
    const { orders } = await this.#open();
    const rows = ordersOf(count);

    return { fill: await timed(1, () => orders.insertAll(rows)) };
  }

  /** From the start of the navigation, so it includes loading the library. */
  async firstRowsMs(): Promise<number> {
    const list = new List((await this.#open()).orders);
    await list.untilFull();
    list.close();

    return performance.now();
  }

  /** Uses the orders of `fill`. */
  async use(count: number): Promise<Times> {
    const shop = await this.#open();
    const made = ordersOf(count + SAMPLE_COUNT);
    const [rows, further] = [made.slice(0, count), made.slice(count)];

    return {
      ...(await timeReads(shop.orders, rows)),
      ...(await timeWrites(shop.orders, further)),
      showRows: await timeElement(shop.show),
      ...(await timeAttachments(shop, further)),
      ...(await timeDeletion(shop.orders, made)),
      ...(await timeHistory(shop, rows)),
    };
  }

  async share(server: string, count: number): Promise<{ link: string; linkMs: number }> {
    this.#shared = await this.#library.share?.(server);
    if (!this.#shared) throw new Error('the library has no links');
    await this.#shared.insertAll(ordersOf(count));

    const beganMs = performance.now();
    const link = await this.#shared.link();
    return { link, linkMs: performance.now() - beganMs };
  }

  /** Resolves to the time since the start of the navigation, and to an order that the list shows. */
  async follow(server: string, link: string): Promise<{ firstRowsMs: number; id: string }> {
    const orders = await this.#library.follow?.(server, link);
    if (!orders) throw new Error('the library has no readers');

    this.#followed = new List(orders);
    await this.#followed.untilFull();
    return { firstRowsMs: performance.now(), id: this.#followed.rows[0]?.id ?? '' };
  }

  /** Resolves to the time at which the edit began. */
  async editShared(id: string, number: number): Promise<number> {
    const beganMs = nowMs();
    await this.#shared?.update(id, NEW_CENTS + number);
    return beganMs;
  }

  /** Resolves to the time at which the reader shows that edit. */
  async untilFollowed(number: number): Promise<number> {
    await this.#followed?.untilShown(NEW_CENTS + number);
    return nowMs();
  }

  #open(): Promise<Shop> {
    return (this.#shop ??= this.#library.open());
  }
}

async function timeReads(orders: Orders, rows: readonly Order[]): Promise<Times> {
  const get = await timed(SAMPLE_COUNT, async i => {
    const { id = '', cents } = rows[i] ?? {};
    check((await orders.get(id))?.cents === cents, 'get');
  });

  // Each query runs once, because its repetition might come out of a cache.
  const customers = [...Map.groupBy(rows, row => row.customer)];
  const page = await timed(SAMPLE_COUNT, async i => {
    const [customer = '', own = []] = customers[i] ?? [];
    const found = await orders.page(customer, PAGE_SIZE);
    check(found.length === Math.min(own.length, PAGE_SIZE), 'page');
  });

  const days = Array.from({ length: LARGE_SAMPLE_COUNT }, (_, i) => dayOf(DAY_COUNT / 2 + i));
  const counts = days.map(day => rows.filter(row => row.day < day).length);
  const count = await timed(days.length, async i => {
    check((await orders.countBefore(days[i] ?? '')) === counts[i], 'count');
  });

  const all = await timed(LARGE_SAMPLE_COUNT, async () => {
    check((await orders.all()).length === rows.length, 'all');
  });
  return { get, page, count, all };
}

async function timeWrites(orders: Orders, further: readonly Order[]): Promise<Times> {
  const insert = await timed(further.length, i => orders.insert(further[i] as Order));
  const update = await timed(further.length, i => orders.update(further[i]?.id ?? '', i));

  const list = new List(orders);
  await list.untilFull();
  const live = await timed(SAMPLE_COUNT, i =>
    Promise.all([
      list.untilShown(NEW_CENTS + i),
      orders.update(list.rows[i]?.id ?? '', NEW_CENTS + i),
    ]),
  );
  list.close();

  return { insert, update, live };
}

async function timeElement(show: (() => Promise<Element>) | undefined): Promise<number[]> {
  return show ? timed(LARGE_SAMPLE_COUNT, async () => (await show()).remove()) : [];
}

async function timeAttachments(shop: Shop, rows: readonly Order[]): Promise<Times> {
  const attachments = await shop.attachments?.();
  if (!attachments) return {};

  // Random bytes can neither be compressed, nor be stored once for all photos.
  const randomPart = () => crypto.getRandomValues(new Uint8Array(PHOTO_BYTES / 10));
  const photos = rows.map(() => new Blob(Array.from({ length: 10 }, randomPart)));
  const attach = await timed(rows.length, i =>
    attachments.attach(rows[i]?.id ?? '', photos[i] as Blob),
  );
  await rest(SETTLE_MS);

  const photo = await timed(rows.length, async i => {
    const blob = await attachments.read(rows[i]?.id ?? '');
    check((await blob.arrayBuffer()).byteLength === PHOTO_BYTES, 'a photo');
  });
  return { attach, photo };
}

async function timeDeletion(orders: Orders, rows: readonly Order[]): Promise<Times> {
  const day = dayOf(DAY_COUNT / 10);
  const remove = await timed(1, () => orders.deleteBefore(day));
  check((await orders.all()).length === rows.filter(row => row.day >= day).length, 'delete');
  await rest(SETTLE_MS);

  return { remove };
}

async function timeHistory(shop: Shop, rows: readonly Order[]): Promise<Times> {
  const history = await shop.history?.();
  if (!history) return {};

  const recordedFill = await timed(1, () => history.insertAll(rows));
  await rest(SETTLE_MS);

  const edit = (i: number) => history.update(rows[i]?.id ?? '', NEW_CENTS + i);
  const recordedUpdate = await timed(SAMPLE_COUNT, edit);

  // The page ends with the import.
  const entryCount = SAMPLE_COUNT + 1;
  const entries = await timed(history.page ? LARGE_SAMPLE_COUNT : 0, async () => {
    check((await history.page?.(PAGE_SIZE)) === entryCount, 'the page of the history');
  });
  const showEntries = await timeElement(history.show);

  const undo: number[] = [];
  for (const [i, { id, cents }] of rows.slice(SAMPLE_COUNT, 2 * SAMPLE_COUNT).entries()) {
    await edit(SAMPLE_COUNT + i);
    undo.push(...(await timed(1, () => history.undo())));
    check((await history.get(id))?.cents === cents, 'undo');
  }
  return { recordedFill, recordedUpdate, entries, showEntries, undo };
}

declare global {
  interface Window {
    shop: TimedShop;
  }
}
