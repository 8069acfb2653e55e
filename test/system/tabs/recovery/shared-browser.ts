import { rmSync } from 'node:fs';
import { after, before } from 'node:test';
import { Lab, type BrowserTest, type LabOptions, type TabBrowser } from '../harness.ts';

/**
 * Starts one browser for the tests of a suite, and returns the function that runs a test in it. Each test meets a new
 * signaling server with an empty disk. It must open its tabs in new contexts, which are closed after it.
 */
export function sharedBrowser(options: LabOptions): (test: BrowserTest) => Promise<void> {
  let lab: Lab;
  let browser: TabBrowser;
  let isUsed = false;

  before(async () => {
    lab = await Lab.start(options);
    browser = await lab.launch();
  });
  after(() => lab.close());

  return async test => {
    if (isUsed) {
      await lab.stopSignaling();
      rmSync(lab.vaultsFolder, { recursive: true, force: true });
      await lab.startSignaling();
    }
    isUsed = true;

    try {
      await test(browser, lab);
    } finally {
      const contexts = new Set(browser.tabs.map(({ page }) => page.context()));
      await Promise.all(Array.from(contexts, context => context.close()));
    }
  };
}
