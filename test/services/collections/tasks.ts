import { expect } from 'chai';
import * as v from 'valibot';
import { sleep } from '../../../src/kit/waiting.ts';
import { environmentOf } from '../../../src/services/collections/support/environment.ts';
import { collection, type PartitionStore } from '../../../src/services/collections/index.ts';
import { codeOf } from '../../support/errors.ts';

export { codeOf };

export const TASK = v.object({
  id: v.string(),
  owner: v.string(),
  title: v.string(),
  due: v.string(),
  done: v.boolean(),
  slug: v.optional(v.string()),
});

export type Task = v.InferOutput<typeof TASK>;

export const TASK_OPTIONS = {
  row: TASK,
  indexes: { agenda: ['owner', 'done', 'due'] },
  unique: { slug: ['slug'] },
  search: ['title'],
} as const;

export const tasksOf = (ring: PartitionStore) => collection(ring, 'tasks', TASK_OPTIONS);

export function task(id: string, fields: Partial<Task> = {}): Task {
  return { id, owner: 'ann', title: `Task ${id}`, due: '2026-12-24', done: false, ...fields };
}

export async function expectInvalidArguments(calls: readonly (() => unknown)[]): Promise<void> {
  for (const call of calls) expect(await codeOf(call), String(call)).to.equal('invalid-argument');
}

export async function messageOf(call: Promise<unknown>): Promise<string> {
  return call.then(
    () => 'it did not fail',
    (error: unknown) => (error instanceof Error ? error.message : String(error)),
  );
}

/** The real clock, or a simulated one during `inVirtualTime`. */
export const clock = { environment: environmentOf() };

export const pause = (delayMs: number): Promise<void> => sleep(clock.environment, delayMs);

/** Resolves when the condition holds; fails with what `describe` says when it does not in time. */
export async function until(
  condition: () => boolean | Promise<boolean>,
  describe = (): string => `never true: ${String(condition)}`,
): Promise<void> {
  for (const deadline = clock.environment.now() + 10_000; !(await condition()); await pause(5)) {
    if (clock.environment.now() > deadline) throw new Error(describe());
  }
}

/** Resolves when `read` returns the value; fails with the last value otherwise. */
export async function untilEqual(read: () => unknown, wanted: unknown): Promise<void> {
  let last: unknown;
  const describe = (): string => `expected ${JSON.stringify(wanted)}, got ${JSON.stringify(last)}`;
  await until(async () => (last = await read()) === wanted, describe);
}

/** Resolves when nobody has read anything for a while: a collection looks after its runs in the background. */
export async function untilQuiet(store: { readonly readCount: number }): Promise<void> {
  const QUIET_MS = 1_600; // Longer than until the first look for rows of other networks.
  for (let before = -1; before !== store.readCount; await pause(QUIET_MS)) before = store.readCount;
}
