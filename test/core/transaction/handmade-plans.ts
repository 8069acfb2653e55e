import type { Id } from '../../../src/core/kernel/identifier.ts';
import type { PeerId } from '../../../src/core/kernel/machine.ts';
import type {
  Outcome,
  Plan,
  PlannedItem,
  TransactionId,
  Vote,
} from '../../../src/core/replication/locks/plan.ts';
import type { View } from '../../../src/core/replication/views/view.ts';
import type { TransactionPrepare } from '../../../src/core/transaction/transaction-message.ts';
import { versionOf } from '../replication/handmade-replicas.ts';

/** The manager of most transactions here: none of the owners. */
export const MANAGER = 'M' as PeerId;

export function idOf(counter: number, manager: string = MANAGER, incarnation = 1): TransactionId {
  return { manager: manager as PeerId, incarnation, counter };
}

type ItemParts = Partial<PlannedItem> & { readonly key: string };

/** Items are written over counter 0, and of the first view, unless something else is said. */
export function planOf(views: readonly View[], items: readonly ItemParts[], attempt = 0): Plan {
  return {
    by: { peer: MANAGER, incarnation: 1, position: 0 as Id },
    attempt,
    groups: [...views],
    items: items.map(item => ({ op: 'write', base: 0, group: 0, ...item })),
    home: 0,
  };
}

/** What is to be written says so. */
export function prepareOf(
  id: TransactionId,
  plan: Plan,
  { floor = 1 }: { floor?: number } = {},
): TransactionPrepare {
  const values = plan.items.flatMap(({ op }, item) =>
    op === 'read' ? [] : [{ item, value: valueOf(id) }],
  );
  return { type: 'transaction.prepare', id, floor, plan, values };
}

export function valueOf({ manager, counter }: TransactionId): Uint8Array {
  return new TextEncoder().encode(`${counter} of ${manager}`);
}

/** One vote: `yes` with the counter that the replicas have; null is a *no*. */
export function voteOf(replicas: readonly number[], counter: number | null = 0, item = 0): Vote {
  return { item, replicas: [...replicas], counter };
}

/** Committed with these counters; null for what was only read, or when all was in vain. */
export function outcomeOf(
  { items }: Plan,
  id: TransactionId,
  counters: readonly (number | null)[] | null,
): Outcome {
  return {
    isCommitted: counters !== null,
    items: items.map(({ key }, item) => {
      const counter = counters?.[item] ?? null;
      return { key, version: counter === null ? null : versionOf(counter, id.manager) };
    }),
  };
}
