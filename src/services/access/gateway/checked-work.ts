import {
  visible,
  type RowStep,
  type SavedAction,
  type StoredRow,
} from '../../collections/remote/client-side.ts';
import { guarded, stepFilters, type ActionWork } from '../../collections/remote/gateway-side.ts';
import { HiddenRow, keyTaken } from './own-groups.ts';

/** The rule for the write of one row. It gets rows as the application reads them. */
export interface RowRule {
  /** Whether the writer may know of this row. A hidden row looks missing. */
  isVisible(row: StoredRow): boolean;
  /** Throws to refuse the write. `after` is the validator's output, or undefined for a deletion. */
  check(before: StoredRow | undefined, after: StoredRow | undefined): void;
}

/** The work of an action of an untrusted writer. The rule runs before unique checks, constraints and run splits. */
export function checkedWork(action: SavedAction, work: ActionWork, rule: RowRule): ActionWork {
  const checked: ActionWork = tx => {
    const inner = stepFilters.get(tx);
    stepFilters.set(tx, (context, given) => {
      const step = inner?.(context, given) ?? given;
      const change: RowStep['change'] = async stored => {
        const read = stored && (await context.validator.read(stored));
        const isHidden = read !== undefined && !rule.isVisible(read);
        const after = await step.change(isHidden ? undefined : stored);
        const before = isHidden ? undefined : read;
        if (before || after) rule.check(before, after && visible(after));
        if (!isHidden) return after;
        if (after) throw keyTaken();
        throw new HiddenRow();
      };
      // Without `row`, no room is made for the row until `change` has returned it.
      return { id: step.id, change };
    });
    return work(tx);
  };
  return async tx => {
    try {
      return await guarded(action, checked, () => false)(tx);
    } catch (error) {
      if (error instanceof HiddenRow) return false;
      throw error;
    } finally {
      stepFilters.delete(tx);
    }
  };
}
