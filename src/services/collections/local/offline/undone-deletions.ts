import { CollectionError } from '../../model/errors.ts';
import { visible } from '../../model/schema/row-validator.ts';
import { creationsOf } from '../../model/values/creation.ts';
import { isSameValue } from '../../model/values/same-value.ts';
import type { StoredRow } from '../../model/values/stored-row.ts';
import { nameOf, rowName, type RowChange } from '../../support/row-changes.ts';
import type { StoredChange } from './catalog.ts';
import type { SavedAction } from './records.ts';

/**
 * An undo restores the rows that its author saw. Throws `changed` if one of the `later` actions undoes a deletion among
 * these changes, and would not restore all that the commit deletes: the pair would lose what others have written.
 */
export async function checkUndoRestores(
  changes: readonly RowChange[],
  later: readonly SavedAction[],
): Promise<void> {
  // The row before the action counts, and only if the action leaves it deleted.
  const net = new Map<string, RowChange>();
  for (const change of changes) {
    const name = nameOf(change);
    net.set(name, { ...(net.get(name) ?? change), after: change.after });
  }
  const deleted = [...net].flatMap(([name, { context, id, before, after }]) =>
    before && !after ? { name, context, id, before } : [],
  );
  if (deleted.length === 0) return;
  for (const { kind, args } of later) {
    if (kind !== 'undo') continue;
    const restored = new Map<string, StoredRow | undefined>();
    const revived = new Map<string, string | undefined>();
    for (const { collection, id, before, after } of args as readonly StoredChange[]) {
      restored.set(rowName(collection, id), after);
      if (after && !before) revived.set(rowName(collection, id), creationsOf(after)[0]);
    }
    if (!deleted.some(({ name, before }) => revived.get(name) === creationsOf(before)[0])) continue;
    for (const { name, context, id, before } of deleted) {
      const row = restored.get(name);
      if (row && isSameValue(await context.validator.read(row), visible(before))) continue;
      const text = `the row ${JSON.stringify(id)} of ${context.name} was written meanwhile, and the undo of this action would not restore it`;
      throw new CollectionError('changed', text);
    }
    return;
  }
}
