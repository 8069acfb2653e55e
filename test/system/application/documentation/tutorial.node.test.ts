import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, it } from 'node:test';
import { build } from 'vite';
import type { Size } from '../../../../scripts/build/sizes.ts';
import { untilTrue } from '../../../../scripts/lab/processes.ts';
import { SIZES_FILE } from '../../../../scripts/quoted-sizes.ts';
import { Deferred } from '../../../../src/runtime/wait.ts';
import { SignalingProcess } from '../../../../src/testing/signaling-process.ts';
import { blocksOf, read } from '../../../project/documentation/pages.ts';
import { DIST } from '../../../support/runner/package.ts';
import { long } from '../../../support/scale.ts';
import { blockOf, replaced } from '../../servers/documented.ts';
import { FOR_SELF_SIGNED, TRUSTING } from '../../servers/self-signed.ts';
import { Lab, NO_GRACE, type Tab, type TabBrowser } from '../../tabs/harness.ts';
import { createProject } from '../install-package.ts';
import { startVite } from '../served-project.ts';

/*
 * Goal: the tutorial and its two sequels work as printed. Method: their blocks are written and edited as the text says,
 * in a project with the packed package. A browser context stands for each further browser or device.
 */

const project = createProject();
const TUTORIAL = 'docs/start/tutorial.md';
const blocks = blocksOf(TUTORIAL);
assert.equal(blocks.length, 9);
const [html = '', list = '', main = '', proxy = '', withSignaling = ''] = blocks;
const [vaultHtml = '', vaultMain = '', offlineList = '', caddyfile = ''] = blocks.slice(5);
const [https = ''] = blocksOf('docs/build/development.md'); // hot-reload.node.test.ts runs the other one.
const sequel = blocksOf('docs/build/invitations.md');
assert.equal(sequel.length, 7);
const [options = '', ownerHtml = '', ownerJs = '', clientHtml = '', clientJs = ''] = sequel;
const [backupHtml = '', backupJs = ''] = sequel.slice(5);

const press = ({ page }: Tab, name: string): Promise<void> =>
  page.getByRole('button', { name }).click();

async function add({ page }: Tab, item: string): Promise<void> {
  await page.getByRole('button', { name: 'Add' }).and(page.locator(':enabled')).waitFor();
  await page.getByLabel('Item').fill(item);
  await page.getByRole('button', { name: 'Add' }).click();
}

const shows = (tab: Tab, items: string): Promise<unknown> =>
  tab.waitFor(
    text =>
      Array.from(document.querySelectorAll('li'), li => li.firstChild?.textContent).join() === text,
    { arg: items, what: `${tab.name} lists ${items}`, state: () => document.body.innerText },
  );

/** Runs a step while Vite serves the project, with the project's own configuration. */
async function withVite(step: (url: string) => Promise<void>): Promise<void> {
  const { vite, url } = await startVite({ root: project, logLevel: 'silent' });
  try {
    await step(url);
  } finally {
    await vite.close();
  }
}

async function buy({ page }: Tab, item: string, buyer: string): Promise<void> {
  page.once('dialog', dialog => void dialog.accept(buyer));
  const row = page.getByRole('listitem').filter({ hasText: item });
  await row.getByRole('button', { name: 'Buy' }).click();
}

const outboxSays = ({ page }: Tab, text: string): Promise<void> =>
  page.locator('ring-outbox').getByText(text).first().waitFor();

/** The scripts that a new device needs for its first rows, and the small ones that follow at once, before compression. */
const CODE_BYTES_MAX = 800_000;

/** Runs in the page. The scripts of links are left out, because no row waits for them. */
function whatIsLoaded(): { tags: string[]; codeBytes: number } {
  const files = performance.getEntriesByType('resource') as PerformanceResourceTiming[];
  const scripts = files.filter(({ name }) => name.endsWith('.js') && !/peerjs|tunnel/.test(name));
  return {
    tags: ['tab-ring', 'ring-status', 'ring-outbox', 'ring-view'].filter(tag =>
      customElements.get(tag),
    ),
    codeBytes: scripts.reduce((sum, { decodedBodySize }) => sum + decodedBodySize, 0),
  };
}

/** The build bundles the tutorial's page with other settings than the tutorial's own Vite, so the sizes differ a little. */
const SIZE_TOLERANCE = 0.03;

/** Asserts that the tab fetches as much code as the build has recorded, which is the size that the README quotes. */
async function assertFetchesQuotedSize(tab: Tab): Promise<void> {
  const { tutorial } = JSON.parse(readFileSync(SIZES_FILE, 'utf8')) as { tutorial: Size };
  const scripts = () =>
    (performance.getEntriesByType('resource') as PerformanceResourceTiming[])
      .filter(({ name }) => name.endsWith('.js'))
      .map(({ name, decodedBodySize }) => ({ name, bytes: decodedBodySize }));
  const fetchedBytes = async (): Promise<number> =>
    (await tab.evaluate(scripts)).reduce((sum, { bytes }) => sum + bytes, 0);

  // Some scripts load in the background, after the first rows.
  const least = tutorial.minified * (1 - SIZE_TOLERANCE);
  const fetched = await untilTrue(fetchedBytes, bytes => bytes >= least, 30_000);

  assert.ok(
    Math.abs(fetched / tutorial.minified - 1) <= SIZE_TOLERANCE,
    `The page fetched ${fetched} bytes, and scripts/build/downloads.ts counts ${tutorial.minified}: ` +
      JSON.stringify(await tab.evaluate(scripts)),
  );
}

const SERVER = join(project, 'node_modules/tabring/dist/tabring-signaling.js');

/** The arguments of the tutorial's first server command that begins with this text. The project stands for the deployed machine. */
function serverArguments(beginning: string): string[] {
  const text = read(TUTORIAL);
  const start = text.indexOf(`tabring-signaling ${beginning}`);
  assert.ok(start >= 0, `the tutorial has no command with ${beginning}`);

  const [command = ''] = text.slice(start).split(/[`\n]/, 1);
  return command
    .replace('/opt/shopping', '.')
    .replace('/var/lib/shopping', './vaults')
    .replace('/var/backups/shopping', './backup')
    .split(' ')
    .slice(1);
}

/** Starts a server as the tutorial does. Only the port and the wait for former members differ. */
function startServer(beginning: string, port = 0): Promise<SignalingProcess> {
  const args = [...serverArguments(beginning), ...NO_GRACE.signaling];
  return SignalingProcess.start({ command: [SERVER], args, cwd: project, host: '127.0.0.1', port });
}

describe('the tutorial', () => {
  let lab: Lab;
  let browser: TabBrowser;
  before(async () => {
    lab = await Lab.start({ folder: DIST, ...NO_GRACE });
    browser = await lab.launch(FOR_SELF_SIGNED);
  });
  after(() => lab.close());

  function write(name: string, text: string, signalingUrl = lab.signaling.url): void {
    const { origin } = new URL(signalingUrl);
    writeFileSync(join(project, name), text.replace('http://127.0.0.1:9000', origin));
  }

  const openElsewhere = async (url: string): Promise<Tab> =>
    browser.openTab(url, await browser.newContext(TRUSTING));

  it('shares a list between tabs', async () => {
    write('index.html', html);
    write('list.js', list);
    write('main.js', main);
    await withVite(async url => {
      const [first, second] = [await browser.openTab(url), await browser.openTab(url)];
      await add(first, 'milk');
      await shows(second, 'milk');
      await add(second, 'milk');
      await second.page.getByText('milk is already on the list').waitFor();
      await Promise.all([first.close(), second.close()]);
    });
  });

  // The deployed list is shared between browsers, and the invitation is accepted over https.
  long(it)('shares a list between browsers, and over https', async () => {
    write('list.js', list);
    write('main.js', main);
    for (const [index, config] of [proxy, https].entries()) {
      // Each round has new browsers, which would wait for the data of the round before.
      const element = replaced(withSignaling, /network="/g, `network="${index}-`);
      write('index.html', replaced(html, /<tab-ring.*/g, element));
      write('vite.config.mjs', config);
      await withVite(async url => {
        const first = await openElsewhere(url);
        await add(first, 'tea');
        const second = await openElsewhere(url);
        await shows(second, 'tea');
        await add(second, 'jam');
        await shows(first, 'jam,tea');
        if (config === https) return void (await Promise.all([first.close(), second.close()]));

        await first.close();
        await add(second, 'oil');
        await shows(second, 'jam,oil,tea');
        await second.close();
        const again = await browser.openTab(url, first.page.context());
        const oldList = await again.page.locator('ul[style*=gray]').innerText();
        assert.match(oldList, /^(jam\n)?tea$/); // The last known rows may lack the last commit.
        await again.close();
      });
    }
  });

  // The next test opens the same page through a link and a vault.
  long(it)('carries a list to a second browser through a link and a vault', async t => {
    const server = await startServer('--vaults');
    t.after(() => server.stop());
    write('vite.config.mjs', proxy, server.url);
    write('index.html', vaultHtml);
    write('main.js', vaultMain);
    write('list.js', list);

    await withVite(async url => {
      const first = await openElsewhere(url);
      await press(first, 'New list');
      await add(first, 'tea');
      await shows(first, 'tea');
      await first.waitFor(() => dispatchEvent(new Event('beforeunload', { cancelable: true })), {
        what: 'the write is committed, so the page may close',
      });
      const link = first.page.url();
      await first.close();

      const second = await openElsewhere(link);
      await shows(second, 'tea');
      await add(second, 'jam');
      await shows(second, 'jam,tea');
      await second.close();
    });
  });

  it('is deployed by one command, for people who are never online together', async t => {
    assert.equal(caddyfile, blockOf('docs/operate/deployment.md', 'reverse_proxy')); // recipes.node.test.ts runs it.
    write('vite.config.mjs', proxy);
    write('index.html', vaultHtml);
    write('main.js', vaultMain);
    write('list.js', offlineList);
    await build({ root: project, logLevel: 'error' });
    let server = await startServer('--site dist');
    t.after(() => server.stop());

    const annsDevice = await browser.newContext();
    const ann = await browser.openTab(new URL('/', server.url).href, annsDevice);
    await press(ann, 'New list');
    await add(ann, 'tea');
    await shows(ann, 'tea');
    await outboxSays(ann, 'All changes saved');
    const link = ann.page.url();
    await server.stop();
    await buy(ann, 'tea', 'Ann');
    await shows(ann, 'tea (Ann)');
    await outboxSays(ann, '1 change waiting');
    await ann.waitFor(() => dispatchEvent(new Event('beforeunload', { cancelable: true })), {
      what: 'the change is on disk, so the page may close',
    });
    await ann.close();

    server = await startServer('--site /opt/shopping/dist', server.port); // The command of the systemd unit.
    const bob = await openElsewhere(link);
    await shows(bob, 'tea');
    await buy(bob, 'tea', 'Bob');
    await add(bob, 'jam');
    await shows(bob, 'jam,tea (Bob)');
    await outboxSays(bob, 'All changes saved');
    await assertFetchesQuotedSize(bob);
    await bob.close();

    const annAgain = await browser.openTab(link, annsDevice);
    await outboxSays(annAgain, 'Bob already buys it');
    await shows(annAgain, 'jam,tea (Bob)');

    // Cyd taps the link while Ann is online. He cannot join her ring before the code of a peer arrives.
    const [cydsDevice, peerMayLoad] = [await browser.newContext(), new Deferred<void>()];
    await cydsDevice.route(/\/(peer|ring-backend|simple-peer-link)-/, async route => {
      await peerMayLoad.reached;
      await route.continue();
    });
    const cyd = await browser.openTab(link, cydsDevice);
    await shows(cyd, 'jam,tea (Bob)');
    const { tags, codeBytes } = await cyd.evaluate(whatIsLoaded);
    assert.deepEqual(tags, ['tab-ring', 'ring-status', 'ring-outbox']);
    assert.ok(codeBytes > 0 && codeBytes < CODE_BYTES_MAX, `${codeBytes} bytes of code`);
    await add(cyd, 'oil');
    await shows(cyd, 'jam,oil,tea (Bob)');
    peerMayLoad.reach();
    await shows(annAgain, 'jam,oil,tea (Bob)');
    await annAgain.page.getByRole('button', { name: 'Remove' }).first().click();
    await shows(cyd, 'oil,tea (Bob)');
    await Promise.all([cyd.close(), annAgain.close()]);

    execFileSync(process.execPath, [SERVER, ...serverArguments('copy-vaults')], { cwd: project });
    assert.notDeepEqual(readdirSync(join(project, 'backup')), []);
  });

  /** Admits one person to the owner's list and refuses a second one. Then it runs the step. */
  function withInvited(
    step: (owner: Tab, invited: Tab, url: string) => Promise<void>,
  ): Promise<void> {
    write('vite.config.mjs', https);
    write('list.js', list);
    write('options.js', options);
    const ownerPage = replaced(html, /<tab-ring.*\n.*<script.*/g, ownerHtml);
    write('owner.html', ownerPage.replace('<script', `${backupHtml}$&`));
    write('owner.js', ownerJs + backupJs);
    write('index.html', replaced(html, /<tab-ring.*/g, clientHtml));
    write('main.js', clientJs);
    return withVite(async url => {
      const owner = await openElsewhere(`${url}owner.html`);
      await add(owner, 'tea');
      await press(owner, 'Invite a person');
      const link = await owner.page.locator('output:not(:empty)').innerText();
      const invited = await openElsewhere(link);
      await press(invited, 'Accept the invitation');
      await shows(invited, 'tea');
      await add(invited, 'jam');
      await shows(owner, 'jam,tea');

      const stranger = await openElsewhere(link);
      await press(stranger, 'Accept the invitation');
      await stranger.page.getByRole('alert').getByText('used up').waitFor();
      await stranger.close();
      await step(owner, invited, url);
    });
  }

  it('admits one person by invitation', () =>
    withInvited(async (owner, invited) => {
      await invited.close();
      await owner.close();
    }));

  // services/access/recovery.test.ts admits the people of a restored backup.
  long(it)('restores the list and the invited person from a backup', () =>
    withInvited(async (owner, invited, url) => {
      const [file] = await Promise.all([
        owner.page.waitForEvent('download'),
        press(owner, 'Back up'),
      ]);
      const path = await file.path();
      await owner.close();
      const restored = await openElsewhere(`${url}owner.html`);
      await restored.page.locator('#invite:enabled').waitFor();
      await restored.page.getByLabel('Restore').setInputFiles(path);
      await press(restored, 'Admit the people of this backup');
      await shows(restored, 'jam,tea');
      await invited.page.reload();
      await shows(invited, 'jam,tea');
      await add(invited, 'oil');
      await shows(restored, 'jam,oil,tea');
      await Promise.all([invited.close(), restored.close()]);
    }),
  );
});
