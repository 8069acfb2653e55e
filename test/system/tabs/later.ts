import type { BrowserContext } from 'playwright-core';
import type { Lab, TabBrowser } from './harness.ts';

/** Restarts the server so many days later, and returns a new device whose clock agrees. */
export async function deviceLater(
  browser: TabBrowser,
  lab: Lab,
  days: number,
): Promise<BrowserContext> {
  const shift = `{ const { now } = Date; Date.now = () => now() + ${days * 86_400_000}; }`;
  await lab.stopSignaling('SIGTERM');
  const former = process.env['NODE_OPTIONS'] ?? '';
  process.env['NODE_OPTIONS'] = `--import=data:text/javascript,${encodeURIComponent(shift)}`;
  await lab.startSignaling().finally(() => (process.env['NODE_OPTIONS'] = former));
  const device = await browser.newContext();
  await device.addInitScript(shift);
  return device;
}
