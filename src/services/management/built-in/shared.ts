import * as v from 'valibot';
import { SPACE, type PeerId, type Tabring, type Value } from '../../../index.ts';
import type { Kit } from '../kit.ts';
import type { Reports } from '../loop/definition.ts';
import { quantitySchema } from '../schemas.ts';

/** A policy field for a number in a range, with its default. */
export function numberField(fallback: number, min: number, max = Number.MAX_SAFE_INTEGER) {
  return v.optional(v.pipe(v.number(), v.minValue(min), v.maxValue(max)), fallback);
}

export const position = v.pipe(quantitySchema, v.integer(), v.maxValue(SPACE - 1));

/** A number of a query's row; 0 for anything else, such as the null of an aggregate without rows. */
export function numberIn(
  row: Readonly<Record<string, unknown>> | undefined,
  column: string,
): number {
  const value = row?.[column];
  return typeof value === 'number' ? value : 0;
}

/** The reports that fit the schema, each with its tab. Others come from another release, or are forged. */
export function validReports<Report extends object>(
  { reports }: Reports<Value>,
  schema: v.GenericSchema<unknown, Report>,
): (Report & { readonly peer: PeerId })[] {
  return reports.flatMap(({ tab, report }) => {
    const parsed = v.safeParse(schema, report, { abortEarly: true });
    return parsed.success ? [{ ...parsed.output, peer: tab }] : [];
  });
}

/** Calls `work` periodically, until the manager is closed. */
export function repeat({ ring, onClose }: Kit, everyMs: number, work: () => void): void {
  const run = (): void => {
    cancel = ring.environment.after(everyMs, run);
    work();
  };
  let cancel = ring.environment.after(everyMs, run);
  onClose(() => cancel());
}

/** Calls `undo` when the policy stops a loop from acting, and when the manager is closed. */
export function whenStopped(kit: Kit, loop: string, undo: () => void): void {
  const undoUnlessLeft = (): void => {
    if (kit.ring.status !== 'left') undo();
  };
  kit.onPolicy(() => {
    if (kit.modeOf(loop) !== 'on') undoUnlessLeft();
  });
  kit.onClose(undoUnlessLeft);
}

export function isOnRing({ status }: Tabring): boolean {
  return status === 'joined' || status === 'alone';
}

/** Whether this tab waits for no peer, and none of its replicas is changing its owner. */
export function isServing(ring: Tabring): boolean {
  const { frozenCells, learningCells } = ring.snapshot().replicas;
  return isOnRing(ring) && frozenCells + learningCells === 0 && ring.waitingFor.length === 0;
}

/** The growth of a counter that starts again from zero with a new link or run. */
export function growth(before: number, now: number): number {
  return now >= before ? now - before : now;
}

/** Reports name peers and browsers by the end of their ids, which keeps them small. */
export function shortId(peer: string): string {
  return peer.slice(-8);
}
