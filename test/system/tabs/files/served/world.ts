import { after, before } from 'node:test';
import { openBrowser, openFilesIn, untilSettled } from '../../../../../bench/playback/browsers.ts';
import { Firefox } from '../../firefox-browser.ts';
import { Lab, NO_GRACE, type Tab, type TabBrowser } from '../../harness.ts';
import type {} from '../../pages/served.ts';

export const PAGE = '/test/system/tabs/pages/served.html';

/** Runs a function in a tab of either browser. Its argument and result pass as JSON. */
export type InTab = <Result, Arg>(run: (arg: Arg) => Promise<Result>, arg?: Arg) => Promise<Result>;

export const inChromium =
  (tab: Tab): InTab =>
  (run, arg) =>
    tab.evaluate(run, arg!);

/** Two browsers of one network, with their files open. */
export interface World {
  readonly lab: Lab;
  readonly browser: TabBrowser;
  /** In a context of its own. */
  readonly holder: Tab;
  /** In the browser's profile. It keeps no copies, so it has only what it has read. */
  readonly viewer: Tab;
}

/** One world for all tests of a suite. Its fields are set before the first test. */
export function sharedWorld(): World {
  const world = {} as World;
  before(async () => {
    const headers = { 'service-worker-allowed': '/' };
    const lab = await Lab.start({ ...NO_GRACE, headers });
    Object.assign(world, { lab });
    const browser = await lab.launch({ profile: true });
    const holder = await openBrowser(lab, browser, PAGE);
    const viewer = await browser.openTab(PAGE);
    await openFilesIn(lab, viewer, { space: 0 });
    await untilSettled([holder, viewer]);
    Object.assign(world, { browser, holder, viewer });
  });
  after(() => world.lab.close());
  return world;
}

/** Runs a test with a function that opens a tab of Firefox at an address. */
export function withFirefox(test: (open: (url: string) => Promise<InTab>) => Promise<void>) {
  return Firefox.run(firefox =>
    test(async url => {
      const tab = await firefox.openTab(url);
      await tab.evaluate('void (globalThis.__name ??= value => value)');
      return async (run, arg) =>
        (await tab.evaluate(`(${run.toString()})(${JSON.stringify(arg)})`)) as never;
    }),
  );
}
