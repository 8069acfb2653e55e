import assert from 'node:assert/strict';
import { cpSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, it } from 'node:test';
import { build } from 'vite';
import { blocksOf } from '../../project/documentation/pages.ts';
import { DIST } from '../../support/runner/package.ts';
import { long } from '../../support/scale.ts';
import { WITH_FIREFOX } from '../tabs/firefox-browser.ts';
import { Lab, type TabBrowser } from '../tabs/harness.ts';
import { inChromium, withFirefox, type InTab } from '../tabs/files/served/world.ts';
import { createProject } from './install-package.ts';

/*
 * Goal: the disk's worker and the service worker work from the built package, with a bundler and without one. Method:
 * the examples of the manual become an application, which runs under the policy that the manual gives.
 */

const POLICY = [
  ...["default-src 'none'", "script-src 'self' 'unsafe-inline'", "worker-src 'self' blob: data:"],
  ...["media-src 'self'", "img-src 'self'", "connect-src 'self'"],
  ...["require-trusted-types-for 'script'", 'trusted-types tabring lit-html'],
].join('; ');

/** In a page: resolves to the number of files in the folders of OPFS. */
async function countBlobs(): Promise<number> {
  let count = 0;
  for await (const folder of (await navigator.storage.getDirectory()).values()) {
    if (folder.kind === 'directory') for await (const _ of folder.keys()) count++;
  }
  return count;
}

/** Gives the example 30 seconds of silence as a WAV file, which has several pieces. */
async function checkPlayer(inTab: InTab): Promise<void> {
  const played = await inTab(async () => {
    const [input, video] = [document.querySelector('input')!, document.querySelector('video')!];
    while (!input.onchange) await new Promise(resolve => setTimeout(resolve, 20));
    const format = new Uint32Array([16, 0x1_0001, 16_000, 32_000, 0x10_0002]);
    const [size, dataSize] = [960_036, 960_000].map(each => new Uint32Array([each]));
    const parts = ['RIFF', size!, 'WAVEfmt ', format, 'data', dataSize!, new Uint8Array(960_000)];
    const chosen = new DataTransfer();
    chosen.items.add(new File(parts, 'silence.wav', { type: 'audio/wav' }));
    input.files = chosen.files;
    input.dispatchEvent(new Event('change'));
    await new Promise((resolve, reject) =>
      Object.assign(video, { onloadedmetadata: resolve, onerror: reject }),
    );
    return [video.duration, new URL(video.src).protocol];
  });
  assert.deepEqual(played, [30, 'http:']);
  assert.equal(await inTab(countBlobs), 1);
}

async function checkPicture(inTab: InTab): Promise<void> {
  const shown = await inTab(async () => {
    const image = document.querySelector('img')!;
    while (!image.src) await new Promise(resolve => setTimeout(resolve, 20));
    await image.decode();
    // The disk opens its database only once its worker runs.
    return [
      image.naturalWidth,
      (await indexedDB.databases()).some(({ name }) => name?.endsWith('-files')),
    ];
  });
  assert.deepEqual(shown, [40, true]);
}

describe('files from the built package', () => {
  let lab: Lab;
  let browser: TabBrowser;

  async function open(path: string): Promise<InTab> {
    return inChromium(await browser.openTab(path, await browser.newContext()));
  }

  before(async () => {
    const [player = '', worker = '', plain = ''] = blocksOf('docs/services/files.md');
    const [tiles = '', route = ''] = blocksOf('docs/services/file-apps.md');
    const page = (name: string): string =>
      `<input type="file"><video></video><button>Go</button><output></output><script type="module" src="${name}"></script>`;
    const sources = {
      'player.js': player,
      'own.js': player.replace("'/tabring-worker.js'", "'/worker.js', { type: 'module' }"),
      'worker.js': worker + route,
      'tiles.js': tiles,
      ...Object.fromEntries(
        ['player', 'own', 'tiles'].map(name => [`${name}.html`, page(`${name}.js`)]),
      ),
      'public/plain.html': plain,
      'public/tiles/7/64/42.json': '{ "name": "Brussels" }',
    };
    const project = createProject(sources);
    for (const name of ['tabring-worker.js', 'tabring-files.js']) {
      cpSync(join(DIST, name), join(project, 'public', name));
    }
    const input = ['player.html', 'own.html', 'tiles.html', 'worker.js'].map(name =>
      join(project, name),
    );
    const rolldownOptions = { input, output: { entryFileNames: '[name].js' } };
    await build({
      root: project,
      configFile: false,
      logLevel: 'error',
      build: { rolldownOptions, modulePreload: false },
    });
    const headers = { 'content-security-policy': POLICY, 'cache-control': 'max-age=600' };
    lab = await Lab.start({ folder: join(project, 'dist'), headers });
    browser = await lab.launch();
  });
  after(() => lab.close());

  it('plays under a bundler, with the ready service worker', async () =>
    checkPlayer(await open('/player.html')));

  long(it)("plays with the application's own service worker", async () =>
    checkPlayer(await open('/own.html')),
  );

  it('shows a picture without a bundler', async () => checkPicture(await open('/plain.html')));

  long(it)('caches a response', async () => {
    const tab = await browser.openTab('/tiles.html');
    await tab.waitFor(() => document.querySelector('button')!.onclick !== null);
    await tab.page.getByRole('button', { name: 'Go' }).click();
    await tab.page.getByText('Brussels, 1 fetched').waitFor();
  });

  long(it)('works in Firefox, with a bundler and without one', WITH_FIREFOX, () =>
    withFirefox(async openTab => {
      await checkPlayer(await openTab(`${lab.url}player.html`));
      await checkPicture(await openTab(`${lab.url}plain.html`));
    }),
  );
});
