import { cachedMemberPage } from '../test/build/member.ts';
import { findChromium } from '../test/chromium.ts';
import { ROOT } from '../test/runner/files.ts';
import { runCommand } from './command.ts';

/* The entry of `npm run member` in a clone: it builds the page from the sources, and gets a browser as `npm test` does. */

await runCommand({ home: ROOT, pageFolder: cachedMemberPage, findChromium });
