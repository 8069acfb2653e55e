import { TabringError } from '../../core/kernel/errors.ts';
import { RECOVERIES } from '../../core/replication/lineage/recoveries-key.ts';
import { clearRollback, onRollback, readRollback } from '../../runtime/store/rollback-notes.ts';
import { onRetired, type Retirement } from '../../runtime/store/set-aside.ts';
import type { Partition } from '../data/partition.ts';
import type { RingStatus } from '../monitoring/snapshot.ts';
import { ProblemEvent } from '../problem-event.ts';
import { ROLLBACKS } from './member-hook.ts';

const RETRY_MS = 5_000;

type Ring = EventTarget & { readonly status: RingStatus; partition(name: string): Partition };

/**
 * Tells the page, and the operator through a row of `ROLLBACKS`, when this browser has noticed a rollback. Also tells the
 * page when a merge may have dropped writes.
 */
export function reportRollbacks(ring: Ring, network: string, label: string | null): void {
  let timer: ReturnType<typeof setTimeout> | undefined;
  const write = (): void => {
    const note = readRollback(network);
    if (!note || ring.status === 'left') return;
    const { peer, runMs, ...row } = note;
    // A rollback can bring back a removed person, as a restore can. This record makes gateways wait for a review.
    ring
      .partition(RECOVERIES)
      .put(`${row.alwaysOn} ${runMs}`, { reason: 'rolled-back', atMs: runMs, former: [] })
      .then(() => ring.partition(ROLLBACKS).put(peer, { ...row, label }))
      .then(
        () => clearRollback(network),
        () => (timer = setTimeout(write, RETRY_MS)), // The network is blocked, or the peer restarts.
      );
  };
  // In a later task: the page has added its listeners by then, and the peer's restart has begun.
  const report = (): void => {
    const note = readRollback(network);
    if (!note) return;
    clearTimeout(timer);
    timer = setTimeout(() => {
      const kept = note.isKept ? '; this browser keeps its copy: see retiredStores' : '';
      const text = `the always-on peer has gone back to an earlier state, and has lost writes${kept}`;
      ring.dispatchEvent(new ProblemEvent(new TabringError('rolled-back', text)));
      write();
    });
  };
  const reportRetired = (cause: Retirement): void => {
    const text =
      'a merge or a restore may have dropped changes, so this browser keeps its copy: see retiredStores';
    const error = new TabringError('store-retired', text, { cause });
    setTimeout(() => ring.dispatchEvent(new ProblemEvent(error)));
  };
  const stops = [onRollback(report), onRetired(network, reportRetired)];
  ring.addEventListener('statuschange', () => {
    if (ring.status === 'left') for (const stop of stops) stop();
  });
  report();
}
