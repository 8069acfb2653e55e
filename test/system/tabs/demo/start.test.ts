import { spawn, spawnSync } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { existsSync, statSync } from 'node:fs';
import { once } from 'node:events';
import { createServer, type AddressInfo } from 'node:net';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { describe, it } from 'node:test';
import { long } from '../../../support/scale.ts';
import { expect } from 'chai';
import { builtPages } from '../../../../scripts/start/built-pages.ts';
import { readStartOptions, UsageError } from '../../../../scripts/start/start-options.ts';
import type {} from '../../../../src/elements/index.ts';
import { ROOT } from '../../../support/runner/files.ts';
import { BROWSER_DEFAULTS, TabBrowser } from '../harness.ts';
import { isAlive, untilEnded, untilTrue, within } from '../../../../scripts/lab/processes.ts';

const COMMAND = ['--import', 'tsx', 'scripts/start/start.ts'];
const START_MS = 60_000;
const END_MS = 10_000;

/** `npm start` without npm, with what it printed. */
interface Running {
  readonly pid: number;
  readonly url: string;
  readonly signalingPid: number;
  readonly exitCode: Promise<number | null>;
}

/** Starts the demo, hands it to the test, and ends it whatever happens. */
async function withDemo(args: readonly string[], test: (demo: Running) => Promise<void>) {
  const child = spawn(process.execPath, [...COMMAND, ...args], {
    cwd: ROOT,
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  const exitCode = once(child, 'exit').then(([code]: (number | null)[]) => code ?? null);
  const lines: string[] = [];
  const ready = new Promise<void>(resolve => {
    createInterface({ input: child.stdout }).on('line', line => {
      lines.push(line);
      if (line.includes('Ctrl+C')) resolve();
    });
  });
  try {
    await within('npm start', START_MS, Promise.race([ready, exitCode]));
    const text = lines.join('\n');
    await test({
      pid: child.pid ?? 0,
      url: /open\s+(\S+)/.exec(text)?.[1] ?? '',
      signalingPid: Number(/process (\d+)/.exec(text)?.[1]),
      exitCode,
    });
  } finally {
    child.kill('SIGKILL');
    await exitCode;
  }
}

/** All code that the page at this address loads. */
async function codeOf(url: string): Promise<string> {
  const page = await (await fetch(url)).text();
  const files = new Set([...page.matchAll(/assets\/[^"]+\.js/g)].map(([path]) => path));
  expect(files.size, page).to.be.above(1);
  const texts = [...files].map(async path => (await fetch(new URL(path, url))).text());
  return (await Promise.all(texts)).join('\n');
}

async function statusOf(url: string): Promise<number> {
  return (await fetch(url)).status;
}

function refusal(args: readonly string[]) {
  const options = { cwd: ROOT, encoding: 'utf8', timeout: START_MS } as const;
  return spawnSync(process.execPath, [...COMMAND, ...args], options);
}

/** The one that the signaling server would take by itself. */
async function freePort(first: number): Promise<number> {
  for (let port = first; ; port++) {
    const probe = createServer().listen(port, '127.0.0.1');
    const isFree = await once(probe, 'listening').then(
      () => true,
      () => false,
    );
    probe.close();
    if (isFree) return port;
  }
}

async function assertLeavesNothing(demo: Running, signal: NodeJS.Signals): Promise<void> {
  expect(isAlive(demo.signalingPid)).to.equal(true);
  process.kill(demo.pid, signal);
  await within('its end', END_MS, demo.exitCode);
  expect(await untilEnded([demo.signalingPid], END_MS)).to.deep.equal([]);
}

describe('npm start', () => {
  it('serves the built demo, which joins by the signaling server under the same origin, and leaves nothing behind after SIGINT', () =>
    withDemo([], async demo => {
      const { url } = demo;
      expect(await statusOf(`${url}signaling/`)).to.equal(200);
      for (const path of ['demo/bank/', 'demo/simulation/']) {
        expect(await statusOf(url + path), path).to.equal(200);
      }
      expect(await statusOf(`${url}src/index.ts`), 'no sources').to.equal(404);
      expect(await codeOf(url)).to.include('/signaling/');
      const browser = await TabBrowser.launch(url, BROWSER_DEFAULTS);
      try {
        // The server's marks outlast this run, and the browser's storage does not.
        const tab = await browser.openTab(`/?network=${randomUUID()}`);
        await tab.waitFor(() => document.querySelector('tab-ring')?.ring !== undefined);
        const signaling = await tab.evaluate(() => document.querySelector('tab-ring')!.signaling);
        expect(signaling).to.equal(`${url}signaling/`);
        const isBuilt = existsSync(join(ROOT, 'dist/manual'));
        await tab.page.getByRole('link', { name: 'Manual' }).click();
        await tab.page.getByText(isBuilt ? 'Start with the tutorial' : 'is being built').waitFor();
      } finally {
        await browser.close();
      }
      await assertLeavesNothing(demo, 'SIGINT');
    }));

  it('keeps a shared board, so that a new device opens it while nobody is online, and leaves nothing behind after SIGTERM', () =>
    withDemo([], async demo => {
      const { url } = demo;
      const browser = await TabBrowser.launch(url, BROWSER_DEFAULTS);
      try {
        const author = await browser.openTab('/demo/tasks/');
        await author.page.getByRole('button', { name: 'New shared board' }).click();
        await author.page.getByText('The server keeps this board').waitFor();
        await author.page.getByLabel('New card').first().fill('Buy paint');
        await author.page.keyboard.press('Enter');
        await author.page.locator('.card:not(.pending)', { hasText: 'Buy paint' }).waitFor();
        const link = author.page.url();
        await author.close();

        const { page } = await browser.openTab(link, await browser.newContext());
        await page.getByRole('listitem', { name: 'Buy paint' }).waitFor();
        await page.goto(link.slice(0, -1));
        await page.getByRole('alert').waitFor();
        expect(await page.getByLabel('New card').count(), 'a mistyped link').to.equal(0);
      } finally {
        await browser.close();
      }
      await assertLeavesNothing(demo, 'SIGTERM');
    }));

  it('builds its pages again only when they would be others', async () => {
    const folder = await builtPages('/signaling/');
    const { ino } = statSync(join(folder, 'index.html'));
    expect(await builtPages('/signaling/')).to.equal(folder);
    expect(statSync(join(folder, 'index.html')).ino).to.equal(ino);
    expect(await builtPages(null)).not.to.equal(folder);
  });

  long(it)('serves the sources to whoever works on them', () =>
    withDemo(['--dev'], async ({ url }) => {
      const page = await (await fetch(url)).text();
      expect(page).to.include('<tab-ring');
      const client = await (await fetch(`${url}@vite/client`)).text();
      expect(client, 'pages must not be told to reload').not.to.include('WebSocket');
      expect(await statusOf(`${url}signaling/`)).to.equal(200);
      expect(await (await fetch(`${url}demo/frame/address.ts`)).text()).to.include(
        '"VITE_SIGNALING": "/signaling/"',
      );
    }),
  );

  it('goes on without its signaling server', () =>
    withDemo([], async ({ url, signalingPid }) => {
      process.kill(signalingPid, 'SIGTERM');
      expect(await untilEnded([signalingPid], END_MS)).to.deep.equal([]);
      const status = await untilTrue(
        () => statusOf(`${url}signaling/`),
        code => code >= 500,
        END_MS,
      );
      expect(status).to.be.at.least(500);
      expect(await statusOf(url)).to.equal(200);
    }));

  it('does without a signaling server if it is told to', () =>
    withDemo(['--no-signaling'], async ({ url, signalingPid }) => {
      expect(Number.isNaN(signalingPid), 'a process is named').to.equal(true);
      expect(await codeOf(url)).not.to.include('/signaling/');
    }));

  it('refuses a port that is in use, if it was asked for', async () => {
    const other = createServer().listen(0, '127.0.0.1');
    await once(other, 'listening');
    const { port } = other.address() as AddressInfo;
    try {
      const { status, stderr } = refusal(['--port', `${port}`]);
      expect(stderr).to.include(`Port ${port} is in use: choose another one with --port.`);
      expect(status).to.equal(1);
    } finally {
      other.close();
    }
  });

  it('leaves the port that was asked for to the demo, and nothing behind after SIGKILL', async () => {
    const port = await freePort(9000);
    await withDemo(['--port', `${port}`], async demo => {
      expect(new URL(demo.url).port).to.equal(`${port}`);
      await assertLeavesNothing(demo, 'SIGKILL');
    });
  });

  const mistakes = [
    { args: ['--port', '0'], reason: '--port must be a port from 1 to 65535, got "0"' },
    { args: ['--port', '8e3'], reason: '--port must be a port from 1 to 65535, got "8e3"' },
    { args: ['--signaling-port', '65536'], reason: '--signaling-port must be a port' },
    { args: ['--port', '8080', '--signaling-port', '8080'], reason: 'must be different ports' },
    { args: ['--fast'], reason: "Unknown option '--fast'" },
    { args: ['--no-signaling', '--signaling-port', '9000'], reason: 'cannot be used together' },
  ];
  it('refuses bad options, and says what is wrong', () => {
    for (const { args, reason } of mistakes) {
      expect(() => readStartOptions(args), args.join(' ')).to.throw(UsageError, reason);
    }
    const { status, stderr } = refusal(['--fast']);
    expect(stderr).to.include("Unknown option '--fast'");
    expect(status).to.equal(2);
  });
});
