import { groupBy } from '../../kit/lists.ts';
import { outbox, type PendingAction } from '../../services/collections/index.ts';
import { listenToOutbox, revise } from '../../services/collections/remote/text-side.ts';
import type { Inserts, Revision } from '../../services/collections/remote/text-side.ts';
import { initialIdOf } from './initial.ts';
import {
  erasedByRow,
  ROW_BYTES,
  rowOf,
  rowsOf,
  sum,
  updateIdOf,
  type DocumentRow,
} from './rows.ts';
import { hasEnded, type Space } from './space.ts';
import { attempt, merge } from './updates.ts';

/** Each merge writes its result to disk again, so batches grow only to this size. */
const MERGED_BYTES_MAX = 32 * 1_024;

/** Online, so many actions may be on their way. Merging those would upload them twice. */
const SENT_COUNT_MAX = 32;

/** Merges the batches of each document while they wait in the outbox. Returns a function that ends this. */
export function mergeUnsent(space: Space): () => void {
  const { store, rows, environment } = space;
  const box = outbox(store);
  let lastId = '';
  let isBusy = false;
  const look = (): void => {
    const { status, isBlocked, pending } = box.state;
    const isMoving = status === 'online' && !isBlocked && pending.length <= SENT_COUNT_MAX;
    if (isBusy || isMoving || hasEnded(store)) return;
    const own = pending.filter(({ name }) => name === `${rows.name}.insert`);
    if (own.at(-1)?.id === lastId) return;
    lastId = own.at(-1)?.id ?? '';
    if (runsOf(own).length === 0) return;
    isBusy = true;
    void revise<DocumentRow>(store, rows.name, (inserts, revision) =>
      mergeRuns(space, inserts, revision),
    )
      .catch((error: unknown) => {
        if (!hasEnded(store)) environment.reportError(error);
      })
      .then(() => {
        isBusy = false;
        look();
      });
  };
  return listenToOutbox(store, look);
}

function mergeRuns(space: Space, { pending }: Inserts<DocumentRow>, revision: Revision): void {
  space.merged.clear();
  for (const run of runsOf(pending.filter(({ position }) => position > revision.meta.tried))) {
    const rows = run.map(rowOf);
    const update = attempt(() => merge(rows.map(({ bytes }) => bytes)));
    if (!update) continue;
    const erased = sum(rows, erasedByRow);
    const [merged] = rowsOf(space.environment, update, {
      document: (rows[0] as DocumentRow).document,
      waste: ROW_BYTES + update.length + erased,
      ...(rows.some(row => row.keepsDeleted) && { keepsDeleted: true }),
    });
    revision.insert(merged as DocumentRow, run);
    for (const row of rows) space.merged.add(updateIdOf(row));
  }
}

/** For each document that has several: its last batches. Merging moves them to the end, so none may follow them. */
function runsOf<Action extends Pick<PendingAction, 'args'>>(
  actions: readonly Action[],
): Action[][] {
  const byDocument = groupBy(actions, action => rowOf(action).document);
  return Array.from(byDocument, ([name, own]) => {
    let byteCount = 0;
    const initialId = own.length > 1 && initialIdOf(name);
    const last = own.map(rowOf).findLastIndex(row => {
      byteCount += row.bytes.length;
      const isSpecial = row.isDeleted ?? (row.bytes.length <= 2 || updateIdOf(row) === initialId);
      return isSpecial || row.partCount > 1 || byteCount > MERGED_BYTES_MAX;
    });
    return own.slice(last + 1);
  }).filter(run => run.length > 1);
}
