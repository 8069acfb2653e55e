import { refTo, RingObject } from 'tabring/objects';

export const GRANT_CENTS = 100_000;

export type Funds = { freeCents: number; reservedCents: number; paidCents: number };

/** The money of the office. Vouchers change it by `this.in`, in the transaction that changes them. */
export class Budget extends RingObject<Funds> {
  static type = 'vouchers.budget';
  static create = (): Funds => ({ freeCents: GRANT_CENTS, reservedCents: 0, paidCents: 0 });

  grant(): void {
    this.state.freeCents += GRANT_CENTS;
  }

  reserve(cents: number): void {
    if (cents > this.state.freeCents) throw new Error('the budget is too small for this voucher');
    this.state.freeCents -= cents;
    this.state.reservedCents += cents;
  }

  pay(cents: number): void {
    this.state.reservedCents -= cents;
    this.state.paidCents += cents;
  }
}

export const BUDGET = refTo(Budget, 'main');
