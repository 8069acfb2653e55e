import type { Part } from '../locks/lock-table.ts';
import { textOf, type Outcome, type Pending, type Plan } from '../locks/plan.ts';
import { BRIEF_COUNT_MAX, type ReplicaPull, type ReplicaPullOk } from '../replica-message.ts';

/**
 * A copy tells a pending transaction once for each of its slots, and the asker has mostly voted on it. With a plan of
 * hundreds of items, that takes several round trips more, during which the source may leave. So a long plan and its
 * outcome travel once at most, and the asker puts them back.
 */
const LONG_PLAN_ITEMS = 8;

type Has = NonNullable<ReplicaPull['has']>;
type Told = Pick<ReplicaPullOk, 'pending' | 'brief'>;

/** The transactions with long plans that a peer had when it asked. */
export type Had = readonly Pick<Part, 'id' | 'plan' | 'outcome'>[];

export const isLong = ({ plan }: { readonly plan: Plan }): boolean =>
  plan.items.length >= LONG_PLAN_ITEMS;

export function hadOf(parts: Iterable<Part>): Had {
  const long = [...parts].filter(isLong).slice(0, BRIEF_COUNT_MAX);
  return long.map(({ id, plan, outcome }) => ({ id, plan, outcome }));
}

export function hasOf(had: Had): Has {
  return had.map(({ id, outcome }) => ({ id, isEnded: outcome !== null }));
}

/** Leaves out what the asker has, or gets earlier in this answer. `has` is missing where it cannot put that back. */
export function shorten(all: Told['pending'], has: Has | undefined): Told {
  if (!has) return { pending: all };
  const hasOutcome = new Map(has.map(({ id, isEnded }) => [textOf(id), isEnded]));
  const pending: Told['pending'] = [];
  const brief: NonNullable<Told['brief']> = [];
  for (const { slot, of } of all) {
    const { plan: _, outcome, ...rest } = of;
    const known = hasOutcome.get(textOf(of.id));
    if (known === undefined) pending.push({ slot, of });
    else if (!outcome) brief.push({ slot, of: rest, isEnded: false });
    else brief.push({ slot, of: known ? rest : { ...rest, outcome }, isEnded: true });
    if (isLong(of)) hasOutcome.set(textOf(of.id), known === true || outcome !== undefined);
  }
  return { pending, ...(brief.length > 0 && { brief }) };
}

/** The inverse of `shorten`; null if the answer relies on something that the asker never had. */
export function restore({ pending, brief = [] }: Told, had: Had): Told['pending'] | null {
  const known = new Map<string, { readonly plan: Plan; readonly outcome?: Outcome | null }>();
  for (const one of [...had, ...pending.map(({ of }) => of)]) known.set(textOf(one.id), one);
  const all = [...pending];
  for (const { slot, of, isEnded } of brief) {
    const { plan, outcome: former } = known.get(textOf(of.id)) ?? {};
    const outcome = of.outcome ?? former;
    if (!plan || (isEnded && !outcome)) return null;
    if (outcome) known.set(textOf(of.id), { plan, outcome });
    all.push({
      slot,
      of: { ...of, plan, ...(isEnded && outcome && { outcome }) } satisfies Pending,
    });
  }
  return all;
}
