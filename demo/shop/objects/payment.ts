import { RingObject } from 'tabring/objects';

/** Takes the money of orders. The orders reach it through a port, so another one can replace it. */
export class Payment extends RingObject<{ cents: number; isBroken: boolean }> {
  static type = 'shop.payment';
  static create = () => ({ cents: 0, isBroken: false });

  charge(cents: number): void {
    this.health();
    this.state.cents += cents;
  }

  /** Throws while it refuses payments. */
  health(): void {
    if (this.state.isBroken) throw new Error('the payment service is out of order');
  }

  /** Simulates a fault, which makes every checkout fail. */
  setBroken(isBroken: boolean): void {
    this.state.isBroken = isBroken;
  }
}
