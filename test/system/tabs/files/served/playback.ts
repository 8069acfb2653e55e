import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { before, it } from 'node:test';
import { openFilesIn } from '../../../../../bench/playback/browsers.ts';
import type { Lab, Tab } from '../../harness.ts';
import { inChromium, PAGE, type InTab, type World } from './world.ts';

/** In a page: adds bytes that tell their offset. */
async function addSample(size: number): Promise<string> {
  return (await window.servedFiles.add(new Uint8Array(size).map((_, i) => i % 251))).id;
}

async function addFilm(): Promise<string> {
  const film = await window.playback.makeFilm({ seconds: 60, height: 90, kbps: 400 });
  return (await window.servedFiles.add(film)).id;
}

async function register(): Promise<boolean> {
  return window.playback.registerFileWorker('/tabring-worker.js');
}

async function checkRanges(inTab: InTab, id: string): Promise<void> {
  const answers = await inTab(async file => {
    const url = window.servedFiles.url(file);
    const ask = async (from: number, init: RequestInit, target = url): Promise<string> => {
      const response = await fetch(target, init);
      const bytes = new Uint8Array(await response.arrayBuffer());
      const { status, headers } = response;
      const isRight = !response.ok || bytes.every((byte, i) => byte === (from + i) % 251);
      const guards = ['content-security-policy', 'x-content-type-options'].map(name =>
        headers.get(name),
      );
      if (!isRight || guards.join() !== 'sandbox,nosniff') {
        return `wrong: ${status} ${guards.join()}`;
      }
      return `${status} ${headers.get('content-range')} ${response.ok ? bytes.length : ''}`.trim();
    };
    return Promise.all([
      ask(0, {}),
      ask(262_000, { headers: { range: 'bytes=262000-262999' } }),
      ask(599_990, { headers: { range: 'bytes=-10' } }),
      ask(0, { headers: { range: 'bytes=600000-' } }),
      ask(0, { method: 'HEAD' }),
      ask(0, { method: 'POST' }),
      ask(0, {}, window.servedFiles.url('0'.repeat(64))),
    ]);
  }, id);
  assert.deepEqual(answers, [
    '200 null 600000',
    '206 bytes 262000-262999/600000 1000',
    '206 bytes 599990-599999/600000 10',
    '416 bytes */600000',
    '200 null 0',
    '405 null',
    '404 null',
  ]);
}

async function checkFilm(inTab: InTab, id: string): Promise<void> {
  const shown = await inTab(async file => {
    const { player } = window.playback;
    await player.start(window.servedFiles.url(file, { type: 'video/mp4' }));
    await player.seek(50);
    const { duration, videoHeight, currentTime } = player.video;
    player.stop();
    return [Math.round(duration), videoHeight, currentTime >= 50];
  }, id);
  assert.deepEqual(shown, [60, 90, true]);
}

async function checkSandbox(inTab: InTab): Promise<void> {
  const seen = await inTab(async () => {
    const code = `localStorage.setItem('ran', 'yes')`;
    const load = async (tag: 'iframe' | 'script', type: string, text: string): Promise<string> => {
      const element = document.createElement(tag);
      element.src = window.servedFiles.url((await window.servedFiles.add(text)).id, { type });
      const { type: outcome } = await new Promise<Event>(resolve => {
        for (const name of ['load', 'error']) element.addEventListener(name, resolve);
        document.body.append(element);
      });
      return 'contentDocument' in element
        ? `readable: ${element.contentDocument !== null}`
        : outcome;
    };
    return [
      await load('iframe', 'text/html', `<script>${code}</script>`),
      await load(
        'iframe',
        'image/svg+xml',
        `<svg xmlns="http://www.w3.org/2000/svg" onload="${code}"/>`,
      ),
      await load('script', 'text/javascript', code),
      localStorage.getItem('ran'),
    ];
  });
  assert.deepEqual(seen, ['readable: false', 'readable: false', 'error', null]);
}

/** Everything that does not need Playwright. */
export async function checkPlayback(inTab: InTab, holder: Tab): Promise<void> {
  assert.equal(await inTab(register), true);
  await checkRanges(inTab, await holder.evaluate(addSample, 600_000));
  await checkFilm(inTab, await holder.evaluate(addFilm));
  await checkSandbox(inTab);
}

/** The tests of the service worker. The last one closes the viewer. */
export function testPlayback(shared: World): void {
  let holder: Tab;
  let viewer: Tab;
  let inViewer: InTab;

  before(async () => {
    ({ holder, viewer } = shared);
    inViewer = inChromium(viewer);
    assert.equal(await viewer.evaluate(register), true);
  });

  it('replaces a worker of another URL', async () => {
    // Any event of the old worker can hold up a replacement. This tab has no ring, whose requests would be such events.
    const tab = await shared.browser.openTab(PAGE, await shared.browser.newContext());
    // With a message of `registerFileWorker` itself, about one replacement in twelve would fail.
    for (let version = 1; version <= 40; version++) {
      const url = `/tabring-worker.js?${version}`;
      assert.equal(await tab.evaluate(to => window.playback.registerFileWorker(to), url), true);
    }
    await tab.close();
  });

  it("answers ranges of another browser's file", async () => {
    await checkRanges(inViewer, await holder.evaluate(addSample, 600_000));
  });

  it('plays a film, and seeks in it', async () => {
    await checkFilm(inViewer, await holder.evaluate(addFilm));
  });

  it('never runs an uploaded page, picture or script as the application', async () => {
    await checkSandbox(inViewer);
    const url = await viewer.evaluate(async () => {
      const { id } = await window.servedFiles.add(
        '<p>shown<script>document.body.remove()</script>',
      );
      return window.servedFiles.url(id, { type: 'text/html' });
    });
    const tab = await shared.browser.openTab(url);
    assert.deepEqual(await tab.evaluate(() => [origin, document.body.innerText]), [
      'null',
      'shown',
    ]);
    await tab.close();
  });

  it('saves a download under its name', async () => {
    const name = "l'été 🌞.txt";
    const downloading = viewer.page.waitForEvent('download');
    await viewer.evaluate(async download => {
      const { id } = await window.servedFiles.add('saved');
      const href = window.servedFiles.url(id, { download });
      Object.assign(document.createElement('a'), { href }).click();
    }, name);
    const download = await downloading;
    assert.equal(download.suggestedFilename(), name);
    assert.equal(readFileSync(await download.path(), 'utf8'), 'saved');
  });

  it('continues a response in another tab when its tab dies', async () => {
    // The viewer only reads: its process also runs the service worker.
    await viewer.evaluate(() => window.servedFiles.close());
    const server = await shared.browser.openTab(PAGE);
    await openFilesIn(shared.lab, server, { space: 0 });
    const url = await server.evaluate(
      id => window.servedFiles.url(id),
      await server.evaluate(addSample, 12e6),
    );
    // The browser reads ahead, and could have the whole body before the kill.
    await server.evaluate(() => {
      const post = Reflect.get(MessagePort.prototype, 'postMessage');
      let chunkCount = 0;
      MessagePort.prototype.postMessage = function (
        message: { type?: string },
        ...rest: unknown[]
      ) {
        if (message?.type === 'chunk' && ++chunkCount > 4) return;
        Reflect.apply(post, this, [message, ...rest]);
      };
    });
    const body = await viewer.page.evaluateHandle(
      async from => (await fetch(from)).body!.getReader(),
      url,
    );
    const successor = await shared.browser.openTab(PAGE);
    await openFilesIn(shared.lab, successor, { space: 0 });
    await successor.evaluate(() => {
      navigator.serviceWorker.addEventListener('message', () => (document.title = 'asked'));
    });
    await server.kill();
    const size = await body.evaluate(async chunks => {
      let offset = 0;
      for (let read = await chunks.read(); !read.done; read = await chunks.read()) {
        if (!read.value.every(byte => byte === offset++ % 251)) return -offset;
      }
      return offset;
    });
    assert.equal(size, 12e6);
    assert.equal(await successor.page.title(), 'asked');
    await Promise.all([successor.close(), viewer.close()]);
    const [blank] = shared.browser.context.pages();
    assert.equal((await blank!.goto(url))?.status(), 503);
  });
}

/** A tab whose policy forbids the disk's worker still reads files. */
export async function checkWithoutWorker(lab: Lab): Promise<void> {
  const tab = await (await lab.launch()).openTab(PAGE);
  await tab.evaluate(() => window.playback.open(undefined));
  assert.equal(await tab.evaluate(() => window.servedFiles.space), 0);
  assert.equal(await tab.evaluate(register), true);
  await checkRanges(inChromium(tab), await tab.evaluate(addSample, 600_000));
}
