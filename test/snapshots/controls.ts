import { LockTable } from '../../src/core/replication/locks/lock-table.ts';
import { Capture } from '../../src/core/replication/snapshot/capture.ts';
import { Fences } from '../../src/core/replication/snapshot/fences.ts';

type Control = readonly [prototype: object, method: string, replacement: () => unknown];

/** Each control leaves out one step of the protocol, to show that the checks notice it. */
export const CONTROLS: Readonly<Record<string, Control>> = {
  fence: [Fences.prototype, 'admits', () => true],
  drain: [LockTable.prototype, 'writtenKeyIn', () => undefined],
  'former-items': [Capture.prototype, 'keep', () => {}],
};

export async function without<T>(control: Control, run: () => Promise<T>): Promise<T> {
  const [prototype, method, replacement] = control;
  const original: unknown = Reflect.get(prototype, method);
  Reflect.set(prototype, method, replacement);
  try {
    return await run();
  } finally {
    Reflect.set(prototype, method, original);
  }
}
