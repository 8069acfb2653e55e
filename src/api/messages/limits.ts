import { TabringError } from '../../core/kernel/errors.ts';
import type { PeerId } from '../../core/kernel/machine.ts';
import { SENDER_COUNT_MAX, type Budget } from '../../core/messaging/budgets.ts';
import { checkPeerId, invalid } from '../arguments.ts';

const RATES = new Set(['messagesPerSecond', 'bytesPerSecond']);

/** The budgets after a call of `Tabring.limit`. Throws `invalid-argument` or `busy`. */
export function withBudget(
  budgets: ReadonlyMap<PeerId, Budget>,
  peer: PeerId,
  budget: Budget | null,
): ReadonlyMap<PeerId, Budget> {
  const next = new Map(budgets);
  next.delete(checkPeerId(peer));
  if (budget === null) return next;
  next.set(peer, checkBudget(budget));
  if (next.size <= SENDER_COUNT_MAX) return next;
  throw new TabringError('busy', `a tab can limit at most ${SENDER_COUNT_MAX} peers at a time`);
}

function checkBudget(budget: unknown): Budget {
  const entries = typeof budget === 'object' && budget !== null ? Object.entries(budget) : [];
  if (entries.length === 0 || entries.some(([name]) => !RATES.has(name))) {
    const text = 'budget must be null, or an object with messagesPerSecond, bytesPerSecond or both';
    throw invalid(text);
  }
  for (const [name, rate] of entries) {
    if (typeof rate === 'number' && rate >= 0) continue;
    const given = typeof rate === 'number' ? rate : typeof rate;
    throw invalid(`${name} must be a number from 0 up, got ${given}`);
  }
  return Object.fromEntries(entries);
}
