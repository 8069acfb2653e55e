import type { TabringError } from '../../core/kernel/errors.ts';

/**
 * Tells the application why its `join` waits. Without a listener, the wait for data goes to the console: no timeout ends
 * it, so a developer would only see a `join` that never settles.
 */
export function tellObstacle(
  obstacle: TabringError,
  listener: ((obstacle: TabringError) => void) | null | undefined,
): void {
  if (listener) return listener(obstacle);

  // oxlint-disable-next-line no-console -- No call fails, so no error can carry the message.
  if (obstacle.code === 'data-away') console.warn(`tabring: ${obstacle.message}`);
}
