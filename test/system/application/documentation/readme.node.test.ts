import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { it } from 'node:test';
import { promisify } from 'node:util';
import { build } from 'vite';
import { serveFolder } from '../../../../scripts/lab/web-server.ts';
import { blocksOf } from '../../../project/documentation/pages.ts';
import { withLab } from '../../tabs/harness.ts';
import { createProject } from '../install-package.ts';

/* Goal: the README's code works as printed. Method: its blocks become the files of projects with the packed package. */

const blocks = blocksOf('README.md');
assert.equal(blocks.length, 3);
const [booking = '', page = '', test = ''] = blocks;

/** Runs the booking as a module. The title becomes the code of its error, or "booked". */
const BOOKING_PAGE = `<!doctype html>
<script>addEventListener('error', ({ error }) => (document.title = error.code ?? error));</script>
<script type="module" src="/booking.js"></script>`;

it("gives the README's seat to one of two tabs", async () => {
  const root = createProject({
    'index.html': BOOKING_PAGE,
    'booking.js': `${booking}document.title = 'booked';`,
  });
  await build({ root, configFile: false, logLevel: 'error' });

  // The second tab's error is uncaught, as in the README.
  await withLab({ folder: join(root, 'dist'), ignorePageErrors: true }, async lab => {
    const browser = await lab.launch();
    const tabs = await Promise.all([browser.openTab('/'), browser.openTab('/')]);
    const outcomes = await Promise.all(
      tabs.map(async tab => {
        await tab.waitFor(() => document.title !== '', { what: 'the booking has ended' });
        return tab.page.title();
      }),
    );
    assert.deepEqual(outcomes.toSorted(), ['booked', 'duplicate']);
  });
});

it("passes the README's test on the README's page", async t => {
  const folder = createProject({
    'package.json': '{ "type": "module" }',
    'index.html': page,
    'meeting.spec.js': test,
    'playwright.config.js': `export default {
      timeout: 120_000,
      use: { baseURL: process.env.PAGE_URL, launchOptions: { executablePath: process.env.CHROME_PATH } },
    };`,
  });
  const server = await serveFolder(folder, '127.0.0.1');
  t.after(() => server.close());
  const command = [join(folder, 'node_modules/@playwright/test/cli.js'), 'test'];
  const options = { cwd: folder, env: { ...process.env, PAGE_URL: server.url } };
  const { stdout, stderr } = await promisify(execFile)(process.execPath, command, options).catch(
    (error: Error & { stdout: string }) => assert.fail(`${error.message}\n${error.stdout}`),
  );
  assert.match(stdout, /1 passed/);
  assert.doesNotMatch(stdout + stderr, /TabringWarning/);
});
