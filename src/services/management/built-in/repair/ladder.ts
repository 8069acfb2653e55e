import * as v from 'valibot';
import { quantitySchema } from '../../schemas.ts';
import { REMEDIES, type Remedy } from './description.ts';

/** A difference between a deployment and its description. */
export const FAULT = v.object({
  deployment: v.string(),
  /** The place of the instance, such as `payment/0`. */
  seat: v.string(),
  /** The name of the instance. */
  object: v.string(),
  /** `structure`: an instance or a binding is missing or wrong. */
  kind: v.picklist(['structure', 'deleted', 'sick', 'misplaced']),
  text: v.string(),
  /** The rungs of the ladder that this part allows. */
  ladder: v.array(v.picklist(REMEDIES)),
  /** A tab that fits the description, other than the present host. */
  freeHost: v.nullable(v.string()),
});

export type Fault = v.InferOutput<typeof FAULT>;

/** The last step for each seat: the number of rungs used, and when. */
export const CLIMBS = v.array(
  v.object({ key: v.string(), rungs: quantitySchema, atMs: quantitySchema }),
);
export type Climbs = v.InferOutput<typeof CLIMBS>;

/** So many fit into a loop's memory. */
const CLIMB_COUNT_MAX = 32;

export interface Repair {
  readonly fault: Fault;
  readonly step: Remedy | 'assemble' | 'give-up';
  readonly climbs: Climbs;
}

/** The next step; null if all faults have been given up, or must wait for a suitable tab. */
export function nextRepair(
  faults: readonly Fault[],
  known: Climbs,
  { nowMs, forgetMs }: { readonly nowMs: number; readonly forgetMs: number },
): Repair | null {
  const climbs = known.filter(({ atMs }) => Math.abs(nowMs - atMs) < forgetMs);
  const urgency = ({ kind }: Fault): number => FAULT.entries.kind.options.indexOf(kind);
  for (const fault of [...faults].sort((a, b) => urgency(a) - urgency(b))) {
    if (fault.kind === 'structure') return { fault, step: 'assemble', climbs };
    if (fault.kind === 'misplaced') {
      if (fault.freeHost !== null) return { fault, step: 'move', climbs };
      continue;
    }
    const key = `${fault.deployment}/${fault.seat}`;
    const used = climbs.find(climb => climb.key === key)?.rungs ?? 0;
    if (used > fault.ladder.length) continue;
    const rung = fault.ladder.findIndex((remedy, i) => i >= used && canHelp(remedy, fault));
    const climb = {
      key,
      rungs: (rung < 0 ? fault.ladder.length : rung) + 1,
      atMs: Math.round(nowMs),
    };
    const others = climbs.filter(other => other.key !== key);
    return {
      fault,
      step: fault.ladder[rung] ?? 'give-up',
      climbs: [...others, climb].slice(-CLIMB_COUNT_MAX),
    };
  }
  return null;
}

function canHelp(remedy: Remedy, { kind, freeHost }: Fault): boolean {
  if (remedy === 'replace' || remedy === 'fallback') return true;
  return kind === 'sick' && (remedy === 'restart' || freeHost !== null);
}
