import type { StoredRow } from '../../../model/index-entry.ts';
import { ignoredBy } from '../../../model/schema/ignored-fields.ts';
import { inputFor, upgradePatch } from '../../../model/schema/older-patches.ts';
import { visible } from '../../../model/schema/row-validator.ts';
import type { Fields } from '../../../model/schema/update-fields.ts';
import type { RowContext } from '../../../support/backend.ts';
import type { Outgoing } from '../../remote.ts';
import { notUpgraded, renamed, type Patch } from './older-edits.ts';
import type { SavedAction } from '../disk/records.ts';

/** A client's write as its gateway gets it. Only this browser has the row that an older patch needs for its upgrade. */
export async function outgoing(context: RowContext, action: SavedAction): Promise<Outgoing> {
  const { validator, rowSchema } = context;
  const isOlder = action.version < validator.version;
  if (action.name === 'delete') return action;
  if (action.name !== 'update') {
    const given = (action.input ?? action.args) as Fields;
    const input = isOlder ? await validator.upgrade(given, action.version) : given;
    const ignored = await ignoredBy(rowSchema, input as Fields);
    return ignored ? { ...action, ignored } : action;
  }
  const patch = action.args as Patch;
  const changes = isOlder ? await upgraded(context, action) : patch.changes;
  const row = isOlder ? {} : visible(action.base?.row ?? {});
  const ignored = await ignoredBy(rowSchema, changes, row);
  return {
    ...action,
    version: validator.version,
    args: { id: patch.id, changes },
    ...(ignored && { ignored }),
  };
}

async function upgraded(context: RowContext, action: SavedAction): Promise<Fields> {
  const { validator } = context;
  const { base } = action;
  if (!base) return renamed(context, action);
  const { changes } = action.args as Patch;
  const row: StoredRow = await validator.current(base.row);
  const wanted = await upgradePatch(validator, base.row, base.values);
  // `upgrade` expects stored values, and may fail for inputs.
  const guess = await upgradePatch(validator, base.row, changes).catch(() => ({}));
  const input = await inputFor(validator, { wanted, guess, row }, one =>
    validator.update(row, one),
  );
  if (!input) throw notUpgraded(context, action, Object.keys(changes).join(', '));
  return input;
}
