import { mock } from 'node:test';

/** Enables Node's mock timers without the warning that they are experimental, which Node 20 and 22 print. */
export function enableMockTimers(options: Parameters<typeof mock.timers.enable>[0]): void {
  const emitWarning = mock.method(process, 'emitWarning', () => {});
  try {
    mock.timers.enable(options);
  } finally {
    emitWarning.mock.restore();
  }
}
