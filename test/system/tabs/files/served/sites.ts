import assert from 'node:assert/strict';
import { before, it } from 'node:test';
import { openBrowser } from '../../../../../bench/playback/browsers.ts';
import { CHROMIUM_FLAGS } from '../../../../../scripts/chromium.ts';
import { NO_GRACE, withLab, type Lab, type Tab } from '../../harness.ts';
import { inChromium, PAGE, type InTab, type World } from './world.ts';

type Folder = Record<string, string>;

/** A page that sends the value of an expression to the application. */
const reporting = (expression: string): string =>
  `<!doctype html><script type="module">
    const attempt = async work => { try { return await work(); } catch (error) { return error.name; } };
    top.postMessage({ report: ${expression} }, '*');
  </script>`;

const MODULES: Folder = {
  'index.html': `<script>location = 'docs'</script>`,
  'docs/index.html': `<link rel="stylesheet" href="../main.css">${reporting(`{
    path: location.pathname,
    word: (await import('../js/main.js')).word,
    colour: getComputedStyle(document.documentElement).color,
    texts: await Promise.all(['/caf\u00e9 🌞.txt', '/cafe\u0301 🌞.txt', '/none', '/test/system/tabs/pages/served.html']
      .map(path => fetch(path).then(async response => response.status + ' ' + await response.text()))),
  }`)}`,
  'main.css': 'html { color: rgb(1, 2, 3) }',
  'js/main.js': `export { word } from './word.js';`,
  'js/word.js': `export const word = 'imported';${' '.repeat(300_000)}`,
  'cafe\u0301 🌞.txt': 'accent',
  '404.html': 'missing',
};

/** Tries what a site must not do. It also frames the boot page of another site, as the application does. */
const curious = (origin: string, key: string): Folder => ({
  'index.html': reporting(`{
    stored: [localStorage.getItem('secret'), document.cookie, (await indexedDB.databases()).length],
    application: await attempt(() => top.localStorage.secret),
    navigation: await attempt(() => { top.location = 'about:blank'; }),
    other: await new Promise(resolve => {
      const frame = document.documentElement.appendChild(document.createElement('iframe'));
      const { port1, port2 } = new MessageChannel();
      port1.onmessage = async ({ data }) =>
        resolve([data.type, await attempt(() => frame.contentWindow.localStorage.secret)]);
      onmessage = () => frame.contentWindow.postMessage({ key: '${key}', path: '/' }, '*', [port2]);
      frame.src = '${origin}/tabring-site.html';
    }),
  }`),
});

/** Shows a word from another file, and what comes of navigating the application from a window that it has opened. */
const APART: Folder = {
  'index.html': `<!doctype html><body><script type="module">
    import { word } from './word.js';
    try { top.opener.top.location = 'about:blank'; } catch (error) { document.body.append(word + ', ' + error.name); }
  </script>`,
  'word.js': `export const word = 'imported';`,
};

/** Shows its version, and follows a link to itself when the application says so. */
const edition = (name: string): Folder => ({
  'index.html': `${reporting(`'${name} ' + await (await fetch('/name.txt')).text()`)}
    <script>onmessage = () => (location = '/?' + Math.random())</script>`,
  'name.txt': name,
});

async function publish([name, folder]: [string, Folder]): Promise<void> {
  await window.served.sites().publish(name, folder);
}

function show(name: string): Promise<unknown> {
  document.body.replaceChildren();
  const site = window.served.show(name);
  const silence = new Promise((_, reject) => {
    const fail = (): void =>
      reject(new Error(`no report; it shows: ${site.shadowRoot?.textContent}`));
    setTimeout(fail, 45_000);
  });
  return Promise.race([window.served.nextReport(), silence]);
}

async function checkModules(inTab: InTab): Promise<void> {
  assert.deepEqual(await inTab(show, 'modules'), {
    path: '/docs/',
    word: 'imported',
    colour: 'rgb(1, 2, 3)',
    texts: ['200 accent', '200 accent', '404 missing', '404 missing'],
  });
}

async function checkIsolation(inTab: InTab): Promise<void> {
  const page = reporting(`(localStorage.secret = 'of the site', origin)`);
  await inTab(publish, ['private', { 'index.html': page }]);
  const origin = String(await inTab(show, 'private'));
  // The curious site knows even the key of the other, which any member can compute.
  const key = await inTab(async () => {
    localStorage.setItem('secret', 'of the application');
    document.cookie = 'secret=1';
    return window.served.keyOf('private');
  });
  await inTab(publish, ['curious', curious(origin, key)]);
  assert.deepEqual(await inTab(show, 'curious'), {
    stored: [null, '', 0],
    application: 'SecurityError',
    navigation: 'SecurityError',
    other: ['failed', 'SecurityError'],
  });
}

async function checkRoutes(inTab: InTab): Promise<void> {
  const reload = `history.pushState(null, '', '/users/7'), location.reload(), new Promise(() => {})`;
  const report = `[location.pathname, (await fetch('/none.js')).status]`;
  const page = reporting(`location.pathname === '/' ? await (${reload}) : ${report}`);
  await inTab(publish, ['routes', { 'index.html': page }]);
  assert.deepEqual(await inTab(show, 'routes'), ['/users/7', 404]);
}

/** Both visits are in one page, and share the site's service worker as two tabs would. */
async function checkVersions(inTab: InTab): Promise<void> {
  await inTab(publish, ['news', edition('old')]);
  assert.equal(await inTab(show, 'news'), 'old old');
  await inTab(publish, ['news', edition('new')]);
  const reports = await inTab(async () => {
    const { served } = window;
    const sites = [document.querySelector('ring-site')!, served.show('news')];
    const all = [await served.nextReport()];
    for (const site of [...sites, ...sites]) {
      site.shadowRoot!.querySelector('iframe')!.contentWindow![0]!.postMessage('go', '*');
      all.push(await served.nextReport());
    }
    return all;
  });
  assert.deepEqual(reports, ['new new', 'old old', 'new new', 'old old', 'new new']);
}

/** A private window blocks third-party cookies. Without partitioned storage, a frame then gets no service worker. */
async function checkOwnWindow(lab: Lab): Promise<void> {
  const disabled = CHROMIUM_FLAGS.find(flag => flag.startsWith('--disable-features='));
  const browser = await lab.launch({ args: [`${disabled},ThirdPartyStoragePartitioning`] });
  const visitor = await openBrowser(lab, browser, PAGE);
  const { page } = visitor;
  await inChromium(visitor)(publish, ['apart', APART]);
  await visitor.evaluate(() => document.body.replaceChildren(window.served.show('apart')));

  const offer = page.frameLocator('ring-site iframe').getByRole('button', { name: 'new window' });
  const [own] = await Promise.all([page.context().waitForEvent('page'), offer.click()]);
  const shown = own.frameLocator('iframe').getByText('imported, SecurityError');
  await shown.waitFor();
  await own.reload();
  await shown.waitFor();

  // The window ends with the visit.
  await Promise.all([
    own.waitForEvent('close'),
    visitor.evaluate(() => document.body.replaceChildren()),
  ]);
}

/** The tests of sites. */
export function testSites(shared: World): void {
  let visitor: Tab;
  let inVisitor: InTab;

  before(async () => {
    visitor = shared.viewer;
    inVisitor = inChromium(visitor);
    await inChromium(shared.holder)(publish, ['modules', MODULES]);
  });

  it('runs its modules and styles, from another browser', () => checkModules(inVisitor));

  it("reads neither the application's storage nor another site's", () => checkIsolation(inVisitor));

  it('gets its page after a reload at a history route', () => checkRoutes(inVisitor));

  it('stays with its version, and offers the new one', async () => {
    await checkVersions(inVisitor);
    const reloaded = visitor.evaluate(() => window.served.nextReport());
    await visitor.page.getByRole('button', { name: 'Reload' }).click();
    assert.equal(await reloaded, 'new new');
  });

  it('opens in a window of its own where third-party cookies are blocked', () =>
    withLab(NO_GRACE, checkOwnWindow));

  it('is a single page without any origin if there is no host, and appears once it is published', async () => {
    const name = '<b>é</b>';
    await visitor.evaluate(site => {
      document.body.replaceChildren();
      window.served.show(site, '');
    }, name);
    await visitor.page.getByText(`“${name}” is not published.`).waitFor();
    const report = visitor.evaluate(() => window.served.nextReport());
    const page = reporting(
      '[origin, await attempt(() => localStorage.length), document.compatMode]',
    );
    await inVisitor(publish, [name, { 'index.html': page, 'other.txt': '' }]);
    assert.deepEqual(await report, ['null', 'SecurityError', 'CSS1Compat']);
    await visitor.page.getByText('Only this page is shown').waitFor();
  });
}

/** Needs the sites that `testSites` has published. */
export async function checkSites(inTab: InTab): Promise<void> {
  await checkModules(inTab);
  await checkIsolation(inTab);
  await checkRoutes(inTab);
  await checkVersions(inTab);
}
