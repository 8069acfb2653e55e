/*
 * `tabring/testing/playwright`: `tabring/testing` as a fixture of `@playwright/test`.
 */

import {
  test as base,
  type PlaywrightTestArgs,
  type PlaywrightTestOptions,
  type PlaywrightWorkerArgs,
  type PlaywrightWorkerOptions,
  type TestType,
} from '@playwright/test';
import { testNetwork, type TestNetwork } from '../index.ts';

export { expect } from '@playwright/test';

/** The fixtures that `test` adds to those of Playwright. */
export interface TabringFixtures {
  /** A network for this test alone, which is closed after it. Its people get the `use` options of the configuration. */
  readonly net: TestNetwork;
}

/** Playwright's `test` with the fixture `net`. Combine it with your own fixtures by `extend` or `mergeTests`. */
export const test: TestType<
  PlaywrightTestArgs & PlaywrightTestOptions & TabringFixtures,
  PlaywrightWorkerArgs & PlaywrightWorkerOptions
> = base.extend<TabringFixtures>({
  net: async ({ browser }, use) => {
    const net = await testNetwork({ browser });
    await use(net);
    await net.close();
  },
});
