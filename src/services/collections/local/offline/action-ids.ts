import type { Transaction } from '../../../../index.ts';
import type { ActionTransaction } from './contract.ts';
import { idOf, type Action } from './records.ts';

/** Odd, so that different numbers stay different. It makes successive ids differ in their first digits. */
const SPREAD = 0x9e3779b97f4a7c15f3n;

/**
 * Gives a transaction `id` for one run of an action. The ids end in the client's `device`, so that a client cannot make
 * a gateway draw those of another.
 */
export function withIds(tx: Transaction, action: Action, device?: string): ActionTransaction {
  const [writer = '', number = ''] = (action.creation ?? idOf(action)).split('-');
  let count = 0n;
  const id = (): string => {
    const serial = (BigInt(`0x${writer}`) << 8n) + (BigInt(number) << 24n) + count++;
    const own = BigInt.asUintN(72, serial * SPREAD)
      .toString(16)
      .padStart(18, '0');
    const digits = own + (device ?? writer).slice(0, 12);
    return digits.replace(/(.{8})(.{4})(.{3})(.{3})/, '$1-$2-4$3-8$4-');
  };
  return Object.assign(tx, { id });
}
