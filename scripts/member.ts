import { cachedBrowserBuild } from './build/browser.ts';
import { findChromium } from './chromium.ts';
import { ROOT } from './root.ts';
import { runCommand } from '../member/command.ts';

/* The entry of `npm run member` in a clone: it builds the page from the sources, and gets a browser as `npm test` does. */

await runCommand({
  home: ROOT,
  pageFolder: cachedBrowserBuild,
  findChromium: report => findChromium({ report }),
});
