import assert from 'node:assert/strict';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { describe, it, type TestContext } from 'node:test';
import { untilTrue } from '../../scripts/lab/processes.ts';
import { manualSite } from '../../scripts/start/manual.ts';
import { temporaryFolder } from '../support/runner/built.ts';

/* Goal: `npm start` builds a missing manual when it is asked for. Method: a small script stands in for the generator. */

const GENERATOR = `const fs = require('node:fs');
fs.appendFileSync(__dirname + '/runs', 'run;');
if (fs.readFileSync(__dirname + '/mode', 'utf8') === 'fail') throw new Error('no <registry>');
fs.mkdirSync(process.argv[2], { recursive: true });
fs.writeFileSync(process.argv[2] + '/index.html', 'the manual');
fs.writeFileSync(process.argv[2] + '/404.html', 'no such page');`;

async function serve(t: TestContext, mode: string) {
  const folder = temporaryFolder();
  const setMode = (text: string) => writeFileSync(join(folder, 'mode'), text);
  setMode(mode);
  writeFileSync(join(folder, 'build.cjs'), GENERATOR);
  const site = manualSite(join(folder, 'dist/manual'), join(folder, 'build.cjs'));
  const server = site.listen(0, '127.0.0.1');
  await once(server, 'listening');
  t.after(() => server.close().closeAllConnections());
  const get = async (path = '/'): Promise<string> => {
    const response = await fetch(
      `http://127.0.0.1:${(server.address() as AddressInfo).port}${path}`,
    );
    return `${response.status} ${await response.text()}`;
  };
  const afterBuild = () => untilTrue(get, text => !text.startsWith('503'), 30_000);
  return { get, afterBuild, setMode, runs: () => readFileSync(join(folder, 'runs'), 'utf8') };
}

describe('a manual that is not built', () => {
  it('is built once at the first request, which gets a page that says so and reloads', async t => {
    const { get, afterBuild, runs } = await serve(t, 'work');
    assert.match(await get(), /^503 [^]*http-equiv="refresh"[^]*is being built/);
    assert.equal(await afterBuild(), '200 the manual');
    assert.equal(await get('/other'), '404 no such page');
    assert.equal(runs(), 'run;');
  });

  it('says why its build has failed, and tries again at the next request', async t => {
    const { afterBuild, setMode } = await serve(t, 'fail');
    assert.match(await afterBuild(), /^500 The manual could not be built[^]*no <registry>/);
    setMode('work');
    assert.equal(await afterBuild(), '200 the manual');
  });
});
