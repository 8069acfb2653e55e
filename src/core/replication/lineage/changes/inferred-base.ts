import { pushTo } from '../../../kernel/machine.ts';
import type { Item } from '../../replica-message.ts';
import type { Branch } from './fork.ts';
import { addLabels, kindOf, type Labels } from './key-kinds.ts';
import { isSameState } from './steps.ts';

/** Whether a write is from before two branches parted. `'after'` is proved too. */
export type Age = 'before' | 'after' | 'unknown';

/** A branch that knows when each item was last written, and when its key got a value. */
export type DatedBranch = Branch & { agesOf(item: Item): Record<'written' | 'born', Age> };

type Dated = ReturnType<DatedBranch['agesOf']> & { readonly item: Item };

/**
 * The last common state of two whole branches that no longer have it. A value from before they parted is that of the
 * common state, whatever the other branch has now. A key that was born later was absent. All other keys are undecided,
 * so a `Fork` lists them if they differ.
 */
export function inferBase(kept: DatedBranch, other: DatedBranch): Branch {
  const labels: Labels = addLabels(new Map(), [...kept.items.values(), ...other.items.values()]);
  const ours = subjectsOf(other, labels);
  const theirs = subjectsOf(kept, labels);
  const items = new Map<string, Item>();
  const undecided = new Set<string>();
  for (const name of new Set([...ours.keys(), ...theirs.keys()])) {
    const all = [...(ours.get(name) ?? []), ...(theirs.get(name) ?? [])];
    const [old, ...others] = all.filter(({ written }) => written === 'before');
    const isSingle = [ours, theirs].every(side => (side.get(name)?.length ?? 0) <= 1);
    if (old && isSingle && others.every(({ item }) => isSameState(item.value, old.item.value))) {
      items.set(old.item.key, old.item);
    } else if (all.some(({ born }) => born !== 'after')) {
      for (const { item } of all) undecided.add(item.key);
    }
  }
  return { items, undecided, isWhole: true };
}

/** The values by key. A row counts by its own key, because it moves to another partition when its run is split. */
function subjectsOf(branch: DatedBranch, labels: Labels): Map<string, Dated[]> {
  const subjects = new Map<string, Dated[]>();
  for (const item of branch.items.values()) {
    if (item.value === null) continue;
    const kind = kindOf(item.key, labels);
    const name = JSON.stringify(kind.type === 'row' ? kind : item.key);
    pushTo(subjects, name, { item, ...branch.agesOf(item) });
  }
  return subjects;
}
