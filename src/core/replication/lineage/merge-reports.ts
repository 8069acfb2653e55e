import { remember } from '../../kernel/machine.ts';
import type { Roster } from '../../ring/roster.ts';
import type { ReplicaOut, ReplicaRouter } from '../replica-contract.ts';
import { isElement, toldKey } from '../content/sort-key.ts';
import type { Lineage } from '../views/view.ts';
import type { LineageReport, LineageSettle, SettleOutcome } from './lineage-message.ts';
import { nameOf, overKey } from './lineage-tag.ts';

/** Number of reports that are remembered, because a batch may be sent again. */
const KNOWN_COUNT_MAX = 1_024;

/**
 * Reports a merge and its conflicts in the network that stays: in the peer that receives the items, and in the
 * always-on peers, whose logs an operator reads. A report is sent once and is not stored.
 */
export class MergeReports {
  readonly #router: ReplicaRouter;
  readonly #roster: Roster | null;
  readonly #known = new Map<string, true>();

  constructor(router: ReplicaRouter, roster: Roster | null) {
    this.#router = router;
    this.#roster = roster;
  }

  /** This peer has processed a batch of another network's items. */
  onSettled({ of, items }: LineageSettle, outcomes: SettleOutcome[], out: ReplicaOut): void {
    // The other side does not treat a deletion or an element of a set as a conflict.
    const conflicts = items
      .filter(({ key, value }, i) => outcomes[i]?.type === 'conflict' && value && !isElement(key))
      .map(({ key }) => key);
    const isOver = items.some(
      ({ key }, i) => key === overKey(of) && outcomes[i]?.type === 'settled',
    );
    this.tell({ of, conflicts, isOver }, out);
  }

  tell(news: Omit<LineageReport, 'type'>, out: ReplicaOut): void {
    if (news.conflicts.length === 0 && !news.isOver) return;
    const report: LineageReport = { type: 'lineage.report', ...news };
    this.onReport(report, out);
    for (const { ref, traits } of this.#roster?.candidates ?? []) {
      if (traits.role === 'always-on') this.#router.send(ref.position, report, ref.peer);
    }
  }

  onReport({ of, conflicts, isOver }: LineageReport, out: ReplicaOut): void {
    const lineageId = nameOf(of);
    for (const key of conflicts) {
      if (!this.#isNew(of, key)) continue;
      out.emit({ type: 'lineage.mergeConflict', lineageId, key: toldKey(key) });
    }
    if (isOver && this.#isNew(of, overKey(of))) out.emit({ type: 'lineage.merged', lineageId });
  }

  #isNew(of: Lineage, key: string): boolean {
    const name = `${nameOf(of)} ${key}`;
    if (this.#known.has(name)) return false;
    remember(this.#known, name, true, KNOWN_COUNT_MAX);
    return true;
  }
}
