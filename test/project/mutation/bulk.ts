import type { Area, Mutant } from './mutant.ts';

const units: readonly Mutant[] = [
  {
    name: 'votes-decide-some-units',
    file: 'src/core/transaction/tally.ts',
    source: `return this.#plan.units && outcome?.isPartial ? null : outcome;`,
    replacement: `return outcome;`,
    why: 'A leader of release 0.2.0 aborts a unit whose caller was told that it is committed.',
  },
  {
    name: 'unit-commits-in-part',
    file: 'src/core/replication/locks/units.ts',
    source: `return units ?? (isSeparate ?`,
    replacement: `return (isSeparate || units ?`,
    why: 'One item of a transaction is written, and another one is not.',
  },
  {
    name: 'dependent-units-share-a-plan',
    file: 'src/core/transaction/shared-plans.ts',
    source: `return other !== undefined && !isSameRead(item, other);`,
    replacement: `return other?.value !== undefined && item.value !== undefined;`,
    why: 'Two units commit although each writes what the other has read.',
  },
  {
    name: 'units-share-different-reads',
    file: 'src/core/transaction/shared-plans.ts',
    source: `areReads && a.base === b.base &&`,
    replacement: `areReads &&`,
    why: 'A unit commits after an outdated read.',
  },
  {
    name: 'range-reader-shares-a-plan',
    file: 'src/core/transaction/shared-plans.ts',
    source: `items.every(({ content, ranges }) => content === undefined && !ranges) &&`,
    replacement: ``,
    why: 'Two units write into a range that both have read.',
  },
  {
    name: 'unit-waits-for-a-lock',
    file: 'src/core/transaction/participant.ts',
    source: ` && !plan.units;`,
    replacement: `;`,
    why: 'All units of a plan wait for the rival of one.',
  },
  {
    name: 'unit-never-runs-alone',
    file: 'src/core/transaction/shared-plans.ts',
    source: `attempt < SHARED_ATTEMPTS &&`,
    replacement: ``,
    why: 'A transaction never gets to wait for a busy key.',
  },
  {
    name: 'unit-ids-not-reserved',
    file: 'src/core/transaction/manager.ts',
    source: `this.#nextCounter += units.length;`,
    replacement: ``,
    why: 'Observers and `outcome` take a later transaction for a unit.',
  },
  {
    name: 'unit-has-the-outcome-of-its-plan',
    file: 'src/core/transaction/ledger.ts',
    source: `note(unitId(id, unit), is)`,
    replacement: `note(unitId(id, unit), is || outcome.isCommitted)`,
    why: '`outcome` calls an aborted transaction committed.',
  },
];

const batches: readonly Mutant[] = [
  {
    name: 'batch-replaces-a-row',
    file: 'src/core/transaction/participant.ts',
    source: `!items.get(row)?.value && `,
    replacement: ``,
    why: 'An import overwrites a row, or takes a unique value twice.',
  },
  {
    name: 'batch-below-a-deletion',
    file: 'src/core/transaction/participant.ts',
    source: ` && counterOf(replicas, row) === counter`,
    replacement: ``,
    why: 'A committed row is older than its deletion, and never appears.',
  },
  {
    name: 'batch-locks-its-first-row',
    file: 'src/core/replication/locks/lock-table.ts',
    source: `return rowKeys.get(number) ?? [`,
    replacement: `return [`,
    why: 'A reader misses a committed row, and two writers both insert it.',
  },
  {
    name: 'batch-ignores-locks-of-later-rows',
    file: 'src/core/transaction/participant.ts',
    source: `(rows ?? [item.key])`,
    replacement: `[item.key]`,
    why: 'Two batches insert the same row.',
  },
  {
    name: 'batch-fetches-its-first-row',
    file: 'src/core/transaction/participant.ts',
    source: `if (isBatch) return replicas.copy(owner, slot, out, next);`,
    replacement: ``,
    why: 'An owner acknowledges a batch of which it has one row.',
  },
  {
    name: 'batch-is-copied-by-older-peer',
    file: 'src/core/replication/content/content-server.ts',
    source: `if (!pull.knowsBatches && locks.hasBatch(slot)) continue;`,
    replacement: ``,
    why: 'A peer of release 0.2.0 rejects the whole answer, also for other slots.',
  },
  {
    name: 'older-peer-takes-a-locked-batch',
    file: 'src/core/replication/views/view-server.ts',
    source: `if (!knowsBatches && this.#parts.locks.hasBatch(slot)) continue;`,
    replacement: ``,
    why: 'The new cells wait for the decision, and the decision waits for them.',
  },
  {
    name: 'batch-after-a-promise',
    file: 'src/core/transaction/participant.ts',
    source: `if (slots.get(placement.slotOf(key))?.promised) return false;`,
    replacement: ``,
    why: 'A batch is locked between the promise to an older peer and its view change.',
  },
];

const rests: readonly Mutant[] = [
  {
    name: 'rests-alone',
    file: 'src/core/peer/call-queue.ts',
    source: ` && this.#mustRest()`,
    replacement: ``,
    why: 'An import takes three times as long although nobody waits.',
  },
  {
    name: 'own-work-counts-as-others',
    file: 'src/core/transaction/foreground.ts',
    source: `one.manager !== plan.by.peer && `,
    replacement: ``,
    why: 'An import rests for the splits that it has made itself.',
  },
];

/** The rules of shared plans, batches and rests. */
export const bulkArea: Area = {
  name: 'bulk',
  tests: [
    'test/core/transaction/shared-plans.test.ts',
    'test/core/transaction/batches.test.ts',
    'test/core/peer/call-queue.test.ts',
  ],
  mutants: [...units, ...batches, ...rests],
};
