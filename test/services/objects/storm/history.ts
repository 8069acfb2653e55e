import type { AccountState } from './bank.ts';

/** One call, as its caller has seen it. */
export interface Operation {
  readonly name: string;
  readonly account: string;
  /** Calls of one page to one account, which must keep their order. */
  readonly session: string;
  readonly startMs: number;
  endMs: number;
  /** `open`: it may or may not take effect. `observed`: a read or an error, which changes nothing. */
  outcome: 'open' | 'applied' | 'unapplied' | 'observed';
  /** The length of the journal after it. */
  position: number;
}

/** Compares what callers were told with the final journal of an account. */
export function checkHistory(
  operations: readonly Operation[],
  { journal }: AccountState,
): string[] {
  const violations: string[] = [];
  if (new Set(journal).size < journal.length) {
    violations.push(`a call ran twice: ${journal.join(' ')}`);
  }
  const names = new Set(operations.map(({ name }) => name));
  if (journal.some(name => !names.has(name))) violations.push('the journal has an unknown call');
  const timed: { operation: Operation; point: number }[] = [];
  const lastOfSession = new Map<string, number>();
  for (const operation of operations) {
    const { name, session, outcome, position } = operation;
    const found = journal.indexOf(name) + 1;
    const expected = outcome === 'applied' ? position : 0;
    if (outcome !== 'open' && found !== expected) {
      violations.push(`${name} is ${outcome} at ${position}, but the journal has it at ${found}`);
    }
    // A read lies between two changes.
    const point = outcome === 'observed' ? position + 0.5 : found;
    if (point === 0) continue;
    if (point < (lastOfSession.get(session) ?? 0)) {
      violations.push(`${name} is out of its session's order`);
    }
    lastOfSession.set(session, point);
    timed.push({ operation, point });
  }
  for (const earlier of timed) {
    const later = timed.find(
      ({ operation, point }) =>
        operation.startMs > earlier.operation.endMs && point < earlier.point,
    );
    if (later) {
      violations.push(
        `${later.operation.name} does not see ${earlier.operation.name}, which ended before`,
      );
    }
  }
  return violations;
}
