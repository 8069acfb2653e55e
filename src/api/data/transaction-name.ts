import type { PeerId } from '../../core/kernel/machine.ts';
import type { TransactionId } from '../../core/replication/locks/plan.ts';
import { invalid } from '../arguments.ts';

/** Encodes a transaction's id and its managers as text, with which any peer can ask for the outcome. */
export function nameOfTransaction(id: TransactionId, managers: readonly PeerId[]): string {
  const { counter, incarnation, manager } = id;
  return [counter, incarnation, manager, ...managers].map(encodeURIComponent).join(':');
}

/** Decodes such a text. Throws `invalid-argument` if `nameOfTransaction` cannot have made it. */
export function parseTransactionName(name: unknown): {
  readonly id: TransactionId;
  readonly managers: readonly PeerId[];
} {
  const parts = typeof name === 'string' ? name.split(':') : [];
  try {
    const [counter, incarnation, manager, ...managers] = parts.map(decodeURIComponent);
    const id = { counter: Number(counter), incarnation: Number(incarnation), manager };
    const isNumber = Number.isSafeInteger(id.counter) && Number.isSafeInteger(id.incarnation);
    if (isNumber && id.counter > 0 && id.incarnation >= 0 && manager && managers.every(Boolean)) {
      return { id: { ...id, manager: manager as PeerId }, managers: managers as PeerId[] };
    }
  } catch {
    // Not a valid encoding: the same error as for any other invalid name.
  }
  throw invalid('transaction must be the transaction property of an outcome-unknown error');
}
