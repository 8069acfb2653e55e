import assert from 'node:assert/strict';
import { restoredStubs, Stubs } from './stubs.ts';

/** Collects the warnings that match, and prints all others. */
function capture(stubs: Stubs, pattern: RegExp): string[] {
  const { warn } = console;
  const captured: string[] = [];
  stubs.replace(console, 'warn', (text: unknown, ...more: unknown[]) => {
    if (typeof text === 'string' && pattern.test(text)) captured.push(text);
    else warn(text, ...more);
  });
  return captured;
}

/** Runs work that must cause this warning, and keeps the warning out of the output. */
export async function expectWarning<T>(pattern: RegExp, work: () => Promise<T>): Promise<T> {
  const stubs = new Stubs();
  const captured = capture(stubs, pattern);
  try {
    const result = await work();
    assert.ok(captured.length > 0, `no warning matched ${pattern}`);
    return result;
  } finally {
    stubs.restore();
  }
}

/** Keeps a warning out of the output of the suite that calls this. For tests that cause it only in some cases. */
export function allowWarning(pattern: RegExp): void {
  const stubs = restoredStubs();
  beforeEach(() => void capture(stubs, pattern));
}
