import type { PeerId } from 'tabring';
import { peerName } from 'tabring/elements';
import type { Deployment, Manager } from 'tabring/management';
import { objects } from 'tabring/objects';
import { inWords } from '../frame/words.ts';
import type { Orders } from '../shop/objects/orders.ts';
import type { Payment } from '../shop/objects/payment.ts';
import { SHOP } from './managed-tab.ts';
import { cause, sleep, type Trouble } from './troubles.ts';

export type Action = Trouble | 'break';

const ORDER_MS = 1_000;
/** The balance loop leaves a ring alone that holds almost nothing. */
const RECORD_COUNT = 200;
const RECORD = 'x'.repeat(500);

/** One ring as the tab of its manager sees it: the other tabs, the shop, and the trouble that can be caused. */
export class Room {
  readonly manager: Manager;
  others: readonly PeerId[] = [];
  /** False until the first result of the query for the other tabs. */
  isCounted = false;
  placedCount = 0;
  failedCount = 0;
  /** Why the last order has failed; empty if it has not. */
  shopError = '';
  /** What the last button has done. */
  said = '';
  #shop: Deployment | undefined;
  readonly #onChange: () => void;

  constructor(manager: Manager, onChange: () => void) {
    this.manager = manager;
    this.#onChange = onChange;
    manager.query<{ id: PeerId }>('SELECT id FROM tabs', ({ rows }) => {
      this.isCounted = true;
      this.others = rows.map(({ id }) => id).filter(id => id !== manager.ring.id);
      onChange();
    });
    void this.#sell();
  }

  can(action: Action): boolean {
    if (action === 'break') return this.#shop !== undefined;
    return action === 'overload' || this.others.length > 0;
  }

  async act(action: Action): Promise<void> {
    this.said = await this.#act(action).catch(inWords);
    this.#onChange();
  }

  async #act(action: Action): Promise<string> {
    const { ring } = this.manager;
    const first = this.others[0] ?? ring.id;
    const last = this.others.at(-1) ?? ring.id;
    switch (action) {
      case 'overload':
        await cause(ring, action, ring.id);
        return 'This tab imports records as fast as it can, for 20 s. Watch the overload loop.';
      case 'pause': {
        await cause(ring, action, last);
        const { degree } = ring.snapshot().replicas;
        const hint = this.others.length < degree ? `, which needs ${degree + 1} tabs to act` : '';
        return `${peerName(last)} stands still for 3 s in every 8, for 40 s. Watch the reliability loop${hint}.`;
      }
      case 'flood':
        await cause(ring, action, first);
        return `${peerName(first)} floods this tab for 20 s. Watch the protection loop.`;
      case 'close': {
        const half = this.others.slice(0, Math.ceil(this.others.length / 2));
        await Promise.all(half.map(tab => cause(ring, action, tab)));
        return `${half.length} of ${this.others.length + 1} tabs are leaving. Watch the balance loop.`;
      }
      case 'break': {
        const payment = await this.#shop?.part<Payment>('payment');
        if (payment) await objects(ring).get(payment).setBroken(true);
        return 'The payment service is broken, and a restart will not help. Watch the repair loop.';
      }
    }
  }

  async #sell(): Promise<void> {
    const { ring } = this.manager;
    while (!this.manager.isClosed) {
      try {
        this.#shop ??= await this.#open();
        const orders = objects(ring).get(await this.#shop.part<Orders>('orders'));
        await orders.place(peerName(ring.id), { tea: 1 }, 650);
        this.placedCount += 1;
        this.shopError = '';
      } catch (error) {
        if (this.#shop) this.failedCount += 1;
        this.shopError = inWords(error);
      }
      this.#onChange();
      await sleep(ring, ORDER_MS);
    }
  }

  async #open(): Promise<Deployment> {
    const { ring } = this.manager;
    if (!(await ring.get('records'))) {
      const keys = Array.from({ length: RECORD_COUNT }, (_, at) => `record/${at}`);
      await ring.transaction(tx => [...keys, 'records'].forEach(key => tx.put(key, RECORD)));
    }
    return this.manager.deploy(SHOP);
  }
}
