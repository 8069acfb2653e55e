import { refTo, type Offer, type Space } from 'tabring/objects';
import { endSuddenly } from '../frame/sudden-end.ts';
import { euros, inWords } from '../frame/words.ts';
import { balance } from './balancer.ts';
import { Cart } from './objects/cart.ts';
import { shopAtRandom } from './objects/customers.ts';
import type { Product } from './objects/products.ts';
import { audit, openShop, type Audit } from './objects/shop.ts';
import { followRelease, publishRelease, type Release } from './releases.ts';

/** The visitor's cart. It is the same in all tabs, like the cart of an account. */
export const OWN_CART = refTo(Cart, 'You');

const STEP_MS = 1_000;
const CUSTOMER_MS = 400;
/** A tab that is kept busy blocks for this time, and then rests as long. */
const BLOCK_MS = 600;
/** At most so many messages of the last checkout leave a tab that is killed. */
const LAST_MESSAGE_COUNT_MAX = 8;

type Task = 'opening' | 'audit' | 'balancer' | 'customers';

/** What this tab does in the shop: the visitor's actions, and the tasks in the background. */
export class ShopTab {
  readonly space: Space;
  /** The two switches of this tab. */
  hasCustomers = false;
  isKeptBusy = false;
  isOpen = false;
  release: Release = 1;
  offers: readonly Offer[] = [];
  lastAudit: Audit | undefined;
  auditCount = 0;
  failedAuditCount = 0;
  /** The result of the visitor's last action. */
  message = '';
  /** The error of each task whose last step has failed. */
  readonly problems = new Map<Task, string>();
  readonly #signal: AbortSignal;
  readonly #onChange: () => void;

  /** Runs until `signal` fires. */
  constructor(space: Space, signal: AbortSignal, onChange: () => void) {
    this.space = space;
    this.#signal = signal;
    this.#onChange = onChange;
    void this.#repeat('opening', STEP_MS, async () => {
      if (!this.isOpen) await openShop(space);
      this.isOpen = true;
    });
    void this.#repeat('audit', STEP_MS, async () => this.#record(await audit(space)));
    void this.#repeat('balancer', STEP_MS, async () => (this.offers = await balance(space)));
    void this.#repeat('customers', CUSTOMER_MS, async () => {
      if (this.hasCustomers && this.isOpen) await shopAtRandom(space);
    });
    this.#blockIfKeptBusy();
    const stop = followRelease(space, release => {
      this.release = release;
      onChange();
    });
    signal.addEventListener('abort', stop);
  }

  add(product: Product): void {
    this.#act(() => this.space.get(OWN_CART).add(product));
  }

  remove(product: Product): void {
    this.#act(() => this.space.get(OWN_CART).remove(product));
  }

  checkOut(): void {
    this.#act(async () => {
      const order = await this.space.get(OWN_CART).checkOut();
      if (order) this.message = `Order ${order.number} is placed: ${euros(order.cents)}.`;
      else this.message ||= 'There is nothing to order.';
    });
  }

  publish(release: Release): void {
    this.#act(() => publishRelease(this.space, release));
  }

  /** Hosts the visitor's cart here, and kills the tab while it commits the checkout. */
  killInCheckout(): void {
    this.#act(async () => {
      const cart = this.space.get(OWN_CART);
      if ((await cart.count()) === 0) await cart.add('tea');
      await this.space.move(cart, this.space.ring.id);
      endSuddenly(1 + Math.floor(Math.random() * LAST_MESSAGE_COUNT_MAX));
      await cart.checkOut();
    });
  }

  #act(action: () => Promise<void>): void {
    this.message = '';
    void action()
      .catch((error: unknown) => (this.message = inWords(error)))
      .finally(this.#onChange);
  }

  #record(found: Audit): void {
    this.lastAudit = found;
    this.auditCount += 1;
    if (!found.agrees) this.failedAuditCount += 1;
  }

  async #repeat(task: Task, pauseMs: number, step: () => Promise<unknown>): Promise<void> {
    while (!this.#signal.aborted) {
      try {
        await step();
        this.problems.delete(task);
      } catch (error) {
        this.problems.set(task, inWords(error));
      }
      this.#onChange();
      // Unlike `setTimeout`, this timer keeps its pace in a hidden tab.
      await new Promise<void>(resolve => this.space.ring.environment.after(pauseMs, resolve));
    }
  }

  /** Real load: the balancer does not know of the switch, and only sees that timers are late. */
  #blockIfKeptBusy(): void {
    if (this.#signal.aborted) return;
    const untilMs = performance.now() + (this.isKeptBusy ? BLOCK_MS : 0);
    while (performance.now() < untilMs);
    this.space.ring.environment.after(BLOCK_MS, () => this.#blockIfKeptBusy());
  }
}
