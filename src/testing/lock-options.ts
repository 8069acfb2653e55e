import { checkMs } from './obstacles.ts';

/** Options of `Person.lock`. */
export interface LockOptions {
  /** Whether the pages get `visibilitychange`, now and at `unlock`. Default true. */
  readonly hasEvent?: boolean;
  /** How long the pages go on running. Default: 1,000 with the event, and otherwise 0. `Infinity`: they are never stopped. */
  readonly runsForMs?: number;
}

/** Fills in the defaults. Throws unless the person has a phone. */
export function checkLock(
  { name, isPhone }: { readonly name: string; readonly isPhone: boolean },
  { hasEvent = true, runsForMs = hasEvent ? 1_000 : 0 }: LockOptions,
): Required<LockOptions> {
  if (!isPhone) throw new Error(`${name} has no phone: pass isPhone: true to person`);
  return {
    hasEvent,
    runsForMs: runsForMs === Infinity ? runsForMs : checkMs('runsForMs', runsForMs),
  };
}
