import assert from 'node:assert/strict';
import { once } from 'node:events';
import { mkdirSync, statSync, symlinkSync, unlinkSync, utimesSync, writeFileSync } from 'node:fs';
import { request, type IncomingMessage } from 'node:http';
import { dirname, join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { after, before, describe, it } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { brotliCompressSync, brotliDecompressSync, gunzipSync } from 'node:zlib';
import * as fc from 'fast-check';
import { PackedFiles } from '../../../signaling/packed-files.ts';
import { startSignaling, type SignalingServer } from '../../../signaling/server.ts';
import { openSite } from '../../../signaling/site.ts';
import { temporaryFolder } from '../../support/runner/built.ts';

const SCRIPT = 'console.log("the script");\n'.repeat(200);
const NAVIGATION = { accept: 'text/html,*/*' };

// The folders above a site may begin with a dot.
const home = join(temporaryFolder(), '.home');
const FILES = {
  'one/index.html': 'the page',
  'one/assets/app-Bx3_k9aQ.js': SCRIPT,
  'one/assets/app-Bx3-k9aQ.js': SCRIPT,
  'one/assets/app-D-3kfa_x.js': SCRIPT,
  'one/é 5%.js': SCRIPT,
  'one/assets/my-calendar.js': SCRIPT,
  'one/assets/lib-v2-Final.js': SCRIPT,
  'one/guide/index.html': 'the guide',
  'one/café 1.wasm': 'the module',
  'one/.well-known/assetlinks.json': 'the links',
  'one/.well-known/.env': 'private',
  'one/.env': 'private',
  'one/.git/config': 'private',
  'one/vaults/log': 'private',
  'two/index.html': 'the next',
  outside: 'private',
};
const FOLDER_LINKS = {
  site: 'one',
  data: 'one/vaults',
  'one/to-vaults': 'one/vaults',
  'one/up': '.',
};
const FILE_LINKS = {
  'one/script.js': 'assets/app-Bx3_k9aQ.js',
  'one/to-env': '.env',
  'one/to-outside': '../outside',
  'one/loop': 'loop',
};

describe('--site', () => {
  const errors: unknown[] = [];
  const options = {
    folder: join(home, 'site'),
    hidden: [join(home, 'data')],
    onError: (error: unknown) => void errors.push(error),
  };
  let server: SignalingServer;

  before(async () => {
    for (const [name, text] of Object.entries(FILES)) {
      mkdirSync(dirname(join(home, name)), { recursive: true });
      writeFileSync(join(home, name), text);
      utimesSync(join(home, name), 1, 1);
    }
    for (const [name, target] of Object.entries(FOLDER_LINKS)) {
      symlinkSync(join(home, target), join(home, name), 'junction');
    }
    try {
      for (const [name, target] of Object.entries(FILE_LINKS)) {
        symlinkSync(target, join(home, name));
      }
    } catch (error) {
      // Windows lets every user create junctions, but links to files need a special right.
      if ((error as NodeJS.ErrnoException).code !== 'EPERM') throw error;
      writeFileSync(join(home, 'one/script.js'), SCRIPT);
    }
    server = await startSignaling({ port: 0, site: await openSite(options) });
  });

  after(async () => {
    await server.close();
    assert.deepEqual(errors, []);
  });

  /** Sends the path as it is, which `fetch` would not. */
  async function get(path: string, headers = {}, method = 'GET') {
    const sent = request({ host: '127.0.0.1', port: server.port, path, headers, method }).end();
    const [response] = (await once(sent, 'response')) as [IncomingMessage];
    const body = await buffer(response);
    return { status: response.statusCode, headers: response.headers, body, text: String(body) };
  }

  it("serves files, folders and a router's paths beside the server's routes", async () => {
    for (const path of ['/', '/rows/7?a=b', '/assets', '/signaling-guide']) {
      assert.equal((await get(path)).text, 'the page', path);
    }
    assert.equal((await get('/people/ann.smith', NAVIGATION)).text, 'the page');
    assert.equal((await get('/repository/.github/x', NAVIGATION)).text, 'the page');
    assert.equal((await get('/.well-known/assetlinks.json')).text, 'the links');
    assert.equal((await get('/guide?a')).headers.location, './guide/?a');
    assert.equal((await get('/guide/')).text, 'the guide');
    assert.equal((await get('/script.js')).text, SCRIPT);
    assert.equal((await get('/caf%C3%A9%201.wasm')).headers['content-type'], 'application/wasm');
    assert.equal((await get('/signaling/health')).text, '{"status":"ok"}\n');
    assert.equal((await get('/signaling/other', NAVIGATION)).status, 404);
  });

  it('refuses a missing script and a bad request', async () => {
    const { status, headers } = await get('/assets/app-0ldHash1.js');
    assert.deepEqual([status, headers['cache-control']], [404, 'no-store']);
    assert.equal((await get('/module', { 'sec-fetch-dest': 'script' })).status, 404);
    assert.equal((await get('/sale/100%')).status, 200);
    assert.equal((await get('/%C3%A9%205%.js')).status, 200);
    assert.equal((await get('/%E0%A4%A.js')).status, 404);
    assert.equal((await get('/a%00')).status, 400);
    assert.equal((await get('/', {}, 'POST')).status, 405);
    assert.equal((await get('/script.js', { range: 'bytes=99999-' })).status, 416);
  });

  it('compresses whole files', async () => {
    const accepting = (name: string, more = {}) =>
      get('/script.js', { 'accept-encoding': name, ...more });
    assert.equal(String(gunzipSync((await accepting('gzip')).body)), SCRIPT);
    assert.equal(String(brotliDecompressSync((await accepting('br')).body)), SCRIPT);
    assert.equal((await accepting('gzip', { range: 'bytes=5-' })).text, SCRIPT.slice(5));
  });

  it('compresses a hashed file once, at the highest quality', { timeout: 60_000 }, async () => {
    const [name, br] = ['/assets/sums-Bx3_k9aQ.js', { 'accept-encoding': 'gzip, br' }];
    const lines = Array.from({ length: 500 }, (_, n) => `export const sum${n} = ${n * n};`);
    // The second text is that of a deploy which keeps the name.
    for (const text of [lines.join('\n'), lines.join('\n\n')]) {
      writeFileSync(join(home, 'one', name), text);
      let answer = await get(name, br);
      for (; !answer.headers['content-length']; answer = await get(name, br)) {
        assert.equal(String(brotliDecompressSync(answer.body)), text);
        await sleep(10);
      }
      assert.deepEqual(answer.body, brotliCompressSync(text));
      const { etag, vary, 'content-type': type } = answer.headers;
      assert.match(`${type} ${vary}`, /^text\/javascript.* accept-encoding/i);
      assert.equal((await get(name, { ...br, 'if-none-match': etag })).status, 304);
      assert.equal((await get(name, { ...br, range: 'bytes=5-' })).text, text.slice(5));
      assert.equal((await get(name)).text, text);
    }
  });

  it('keeps compressed files within a limit, and replaces only unused ones', async () => {
    let nowMs = 0;
    const files = new PackedFiles({
      ...options,
      bytesMax: SCRIPT.length + 2_500,
      now: () => nowMs,
    });
    const arePacked = async (...hashes: string[]): Promise<boolean[]> => {
      const found = [];
      for (const path of hashes.map(hash => join(home, `one/assets/app-${hash}.js`))) {
        files.get(path, statSync(path));
        await files.idle;
        found.push(files.get(path, statSync(path)) !== null);
      }
      return found;
    };
    assert.deepEqual(await arePacked('Bx3_k9aQ', 'Bx3-k9aQ', 'D-3kfa_x'), [true, true, false]);
    nowMs += 2 * 3_600_000;
    assert.deepEqual(await arePacked('Bx3_k9aQ', 'D-3kfa_x', 'Bx3-k9aQ'), [true, true, false]);
  });

  it('never serves dotfiles, the vaults, or what is outside', async () => {
    const names = ['.env', '%2eenv', '.git', 'config', 'vaults', 'log', 'outside', 'one', 'data'];
    const steps = ['..', '%2e%2e', '..%2f', '..%5c', '', 'up', 'loop', 'guide'];
    const links = ['to-env', 'to-vaults', 'to-outside'];
    const parts = fc.array(fc.constantFrom(...names, ...steps, ...links), { maxLength: 4 });
    const known = ['.env', '.git/config', 'vaults/log', 'to-vaults/log', 'up/outside', ...links];
    known.push('.well-known/.env', '.well-known/../.env');
    await fc.assert(
      fc.property(parts, async path => {
        assert.doesNotMatch((await get(`/${path.join('/')}`)).text, /private/);
      }),
      { seed: 1, numRuns: 100, examples: known.map(path => [[path]]) },
    );
  });

  it('does not start without a page that it may serve', async () => {
    for (const wrong of [{ folder: home }, { folder: join(home, 'none') }, { hidden: [home] }]) {
      await assert.rejects(openSite({ ...options, ...wrong }), /a folder with an index\.html/);
    }
  });

  it('lets browsers keep only hashed files unchecked, and follows a deploy', async () => {
    const cacheOf = async (path: string) => (await get(path)).headers['cache-control'];
    assert.match((await cacheOf('/assets/app-Bx3_k9aQ.js'))!, /immutable/);
    assert.match((await cacheOf('/assets/app-Bx3-k9aQ.js'))!, /immutable/);
    assert.match((await cacheOf('/assets/app-D-3kfa_x.js'))!, /immutable/);
    for (const path of [
      '/',
      '/rows/7',
      '/script.js',
      '/assets/my-calendar.js',
      '/assets/lib-v2-Final.js',
    ]) {
      assert.equal(await cacheOf(path), 'no-cache', path);
    }
    const known = { 'if-none-match': (await get('/')).headers.etag };
    assert.equal((await get('/', known)).status, 304);
    unlinkSync(options.folder);
    symlinkSync(join(home, 'two'), options.folder, 'junction');
    utimesSync(join(home, 'two/index.html'), 1, 1); // The size and the time of the former page.
    assert.equal((await get('/', known)).text, 'the next');
  });
});
