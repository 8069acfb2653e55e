import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { it } from 'node:test';
import { promisify } from 'node:util';
import { serveFolder } from '../../../../scripts/lab/web-server.ts';
import { blocksOf } from '../../../project/documentation/pages.ts';
import { createProject } from '../install-package.ts';

it("passes the README's test on the README's page", async t => {
  const [page = '', test = ''] = blocksOf('README.md');
  const folder = createProject({
    'package.json': '{ "type": "module" }',
    'index.html': page,
    'likes.spec.js': test,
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
