import type { Order } from '../orders.ts';

/** The orders of one page, in a library's own calls. A write resolves when the library takes it for done. */
export interface Orders {
  insertAll(orders: readonly Order[]): Promise<unknown>;
  insert(order: Order): Promise<unknown>;
  update(id: string, cents: number): Promise<unknown>;
  get(id: string): Promise<Order | undefined>;
  /** The latest orders of a customer. */
  page(customer: string, size: number): Promise<readonly Order[]>;
  all(): Promise<readonly Order[]>;
  countBefore(day: string): Promise<number>;
  deleteBefore(day: string): Promise<unknown>;
  /** A live query of the latest orders. Returns an unsubscribe function. */
  observe(size: number, tell: (orders: readonly Order[]) => void): () => void;
}

export interface Attachments {
  attach(id: string, photo: Blob): Promise<unknown>;
  read(id: string): Promise<Blob>;
}

/** Further orders, whose edits are recorded. */
export interface History extends Pick<Orders, 'insertAll' | 'update' | 'get'> {
  /** Takes the last edit back. */
  undo(): Promise<unknown>;
  /** Resolves to the number of the newest entries. Absent where they cannot be listed. */
  page?(size: number): Promise<number>;
  /** Resolves when a new element shows the entries. */
  show?(): Promise<Element>;
}

/** Orders that people in other browsers follow through a server. */
export interface Shared extends Pick<Orders, 'insertAll' | 'update'> {
  /** Resolves to a link once the server has the orders. */
  link(): Promise<string>;
}

/** What a library offers. A feature that it lacks is absent. */
export interface Shop {
  readonly orders: Orders;
  attachments?(): Promise<Attachments>;
  history?(): Promise<History>;
  /** Resolves when a new element shows the first orders. */
  show?(): Promise<Element>;
}

export interface ShopLibrary {
  open(): Promise<Shop>;
  share?(server: string): Promise<Shared>;
  follow?(server: string, link: string): Promise<Pick<Orders, 'observe'>>;
}
