import { refTo, RingObject, type Ref, type Space } from 'tabring/objects';
import * as v from 'valibot';
import { Budget } from './budget.ts';
import { Desk, deskOf, STAGES } from './desk.ts';
import { Voucher } from './voucher.ts';

export const PURPOSE_LENGTH_MAX = 60;
export const CENTS_MAX = 1_000_000;

/** Gives each voucher its number. */
export class Register extends RingObject<{ count: number }> {
  static type = 'vouchers.register';
  static create = () => ({ count: 0 });
  static accepts = {
    issue: v.tuple([
      v.pipe(v.string(), v.nonEmpty(), v.maxLength(PURPOSE_LENGTH_MAX)),
      v.pipe(v.number(), v.integer(), v.minValue(1), v.maxValue(CENTS_MAX)),
    ]),
  };

  /** Takes the next number and creates its voucher in one transaction, so numbers have no gaps. */
  async issue(purpose: string, cents: number): Promise<Ref<Voucher>> {
    const voucher = refTo(Voucher, String(++this.state.count));
    await this.in(voucher).fillIn(purpose, cents);
    return voucher;
  }

  /** Gives a new office its first voucher. */
  async issueSample(): Promise<void> {
    if (this.state.count === 0) await this.issue('Printer paper', 1_850);
  }
}

export const REGISTER = refTo(Register, 'main');

export const OFFICE_CLASSES = [Budget, Desk, Register, Voucher];

/** Creates the desks. A further tab takes one desk from a tab that works at several. */
export async function openOffice(space: Space): Promise<void> {
  await Promise.all(STAGES.map(stage => space.create(deskOf(stage))));
  const desks = await Promise.all(STAGES.slice(0, -1).map(stage => space.inspect(deskOf(stage))));
  const hosts = desks.map(({ host }) => host);
  const spare = desks.find(({ host }, i) => hosts.indexOf(host) < i);
  if (spare && !hosts.includes(space.ring.id)) await space.move(spare.ref, space.ring.id);
}
