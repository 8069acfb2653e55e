import type { DeploymentDescription } from '../../../src/services/management/index.ts';
import { RingObject } from '../../../src/services/objects/index.ts';

/** The error of an order that a sick part has refused. */
export const JAMMED = 'the payment part is jammed';

export class Payment extends RingObject<{ cents: number; isJammed: boolean }> {
  static readonly type: string = 'payment';
  static readonly create = () => ({ cents: 0, isJammed: false });
  static readonly reads = ['health'];

  charge(cents: number): void {
    if (this.state.isJammed) throw new Error(JAMMED);
    this.state.cents += cents;
  }

  jam(): void {
    this.state.isJammed = true;
  }

  health(): true | string {
    return !this.state.isJammed || JAMMED;
  }
}

export class Checkout extends RingObject<{ orders: number }, { payment: Payment }> {
  static readonly type = 'checkout';
  static readonly create = () => ({ orders: 0 });
  static readonly ports = { payment: Payment };

  async order(cents: number): Promise<void> {
    await this.in(this.ports.payment).charge(cents);
    this.state.orders += 1;
  }
}

export const SHOP_CLASSES = [Checkout, Payment];

export const SHOP = {
  name: 'shop',
  parts: {
    checkout: { class: Checkout, count: 2, where: { zone: 'office' }, apart: 'browser' },
    payment: { class: Payment, isReplaceable: true },
  },
  bindings: [{ from: 'checkout', port: 'payment', to: 'payment' }],
} satisfies DeploymentDescription;

/** Turns the refusal of a sick part into a result. */
export function unlessJammed(order: Promise<void>): Promise<boolean> {
  return order.then(
    () => true,
    (error: Error) => (error.message === JAMMED ? false : Promise.reject(error)),
  );
}
