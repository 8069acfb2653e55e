import { TabringError } from '../../core/kernel/errors.ts';
import type { CommitItem } from '../../core/transaction/transaction-contract.ts';
import type { Change } from '../../core/transaction/turns/turn-message.ts';
import type { Calls } from '../calls/calls.ts';
import { giveUpAfter, type GivingUp } from '../calls/give-up.ts';
import type { CallOptions } from '../options.ts';
import { isInTransaction } from './transaction-scope.ts';

/** A call with a timeout of its own stops waiting this early, so that a commit does not end with an unknown outcome. */
const COMMIT_MS_MAX = 500;

/** What has changed since the reads of the failed attempt. Null if there is no turn. */
export type Changes = ReadonlyMap<string, Change> | null;

/** A call whose commit has met a rival. `turn` is the name of its turn. */
type Contender = {
  readonly ports: Pick<Calls, 'call' | 'callWithin' | 'environment'>;
  readonly patience: GivingUp;
  readonly turn: string;
};

/** The default timeout does not run while the line moves. A timeout that the caller has set always runs. */
export async function takeTurn(
  { ports, patience, turn: name }: Contender,
  { items, tookMs }: { readonly items: readonly CommitItem[]; readonly tookMs: number },
  { timeoutMs, signal }: CallOptions,
): Promise<Changes> {
  const isPatient = timeoutMs === undefined;
  const isInner = isInTransaction();
  const resume = isPatient ? patience.hold() : null;
  try {
    for (;;) {
      const leftMs = patience.leftMs - Math.min(tookMs, COMMIT_MS_MAX, patience.leftMs / 2);
      const waitMs = isPatient ? patience.timeoutMs : leftMs;
      // This limit only guards against a peer that does not answer.
      const limit = giveUpAfter(2 * patience.timeoutMs, signal, ports.environment);
      const op = { type: 'takeTurn', name, items, tookMs, waitMs, isInner } as const;
      const result = await ports
        .callWithin(op, isPatient ? limit : patience, 'repeatable')
        .finally(limit.dispose);
      if (result.type !== 'notYet') return result.type === 'turn' ? result.changes : null;
      if (isPatient && result.isMoving) continue;
      const text =
        'other transactions had the turn on its keys until the timeout; nothing was written';
      throw new TabringError('conflict', text);
    }
  } finally {
    resume?.();
  }
}

/** Gives up the turn, or the place in the line. A turn that is not ended expires, so a failure does no harm. */
export function endTurn({ ports, turn: name }: Contender): void {
  ports.call({ type: 'endTurn', name }, {}, 'repeatable').catch(() => {});
}
