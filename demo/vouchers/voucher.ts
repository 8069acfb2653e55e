import { RingObject } from 'tabring/objects';
import { BUDGET } from './budget.ts';
import { deskOf, type Stage } from './desk.ts';

/** `stage` is null until the voucher is filled in. */
export type VoucherState = { purpose: string; cents: number; stage: Stage | null };

/** A claim for expenses, named by its number. Each method checks the stage, so a step happens only once. */
export class Voucher extends RingObject<VoucherState> {
  static type = 'vouchers.voucher';
  static create = (): VoucherState => ({ purpose: '', cents: 0, stage: null });

  fillIn(purpose: string, cents: number): void {
    this.#pass(null, 'employee');
    Object.assign(this.state, { purpose, cents });
  }

  submit(): void {
    this.#pass('employee', 'manager');
  }

  sendBack(): void {
    this.#pass('manager', 'employee');
  }

  /** If the budget throws, the voucher stays where it is, and its posts are not sent. */
  async approve(): Promise<void> {
    this.#pass('manager', 'payment');
    await this.in(BUDGET).reserve(this.state.cents);
  }

  async pay(): Promise<void> {
    this.#pass('payment', 'archive');
    await this.in(BUDGET).pay(this.state.cents);
  }

  /** The posts commit with this call, and reach the desks once, even if this tab ends first. */
  #pass(from: Stage | null, to: Stage): void {
    if (this.state.stage !== from) throw new Error(`voucher ${this.ref.name} has already moved on`);
    this.state.stage = to;
    if (from !== null) this.post(deskOf(from)).release(this.ref);
    this.post(deskOf(to)).receive(this.ref);
  }
}
