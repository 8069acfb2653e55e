import assert from 'node:assert/strict';
import { createHash, randomBytes } from 'node:crypto';
import { appendFileSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { describe, it } from 'node:test';
import type { BrowserContext } from 'playwright-core';
import { untilTrue } from '../../../../scripts/lab/processes.ts';
import { temporaryFolder } from '../../../support/runner/built.ts';
import { long } from '../../../support/scale.ts';
import { NO_GRACE, withBrowser, withLab, type Lab, type Tab, type TabBrowser } from '../harness.ts';
import { deviceLater } from '../later.ts';
import { Operator, PATIENCE_MS } from '../operator.ts';
import { renderersOf, watchGrowth } from './memory.ts';

/* Goal: a photo lives as long as its row, although no two people are ever online together. Each context is a device. */

const SECRET = 'the secret of this trip';
const MIB = 2 ** 20;

const run = (tab: Tab, expression: string): Promise<unknown> => tab.page.evaluate(expression);
const NETWORK = { network: 'trip', secret: SECRET };

const shows = (tab: Tab, text: string | RegExp): Promise<void> =>
  tab.page.getByRole('status').getByText(text).waitFor({ timeout: PATIENCE_MS });

async function until(what: string, isMet: () => boolean | Promise<boolean>): Promise<void> {
  assert.ok(await untilTrue(isMet, Boolean, PATIENCE_MS), what);
}

function newPhoto(size: number): { path: string; hashes: string[] } {
  const [path, hashes] = [join(temporaryFolder(), 'photo.jpg'), [] as string[]];
  for (let at = 0; at < size; at += MIB) {
    const bytes = randomBytes(Math.min(MIB, size - at));
    appendFileSync(path, bytes);
    hashes.push(createHash('sha256').update(bytes).digest('base64'));
  }
  return { path, hashes };
}

async function enter(tab: Tab, signaling: string): Promise<Tab> {
  const options = { ...NETWORK, signaling, vault: true };
  await tab.page.waitForFunction(`'receipts' in window`);
  await run(tab, `receipts.open(${JSON.stringify(options)})`);
  return tab;
}

async function visit(browser: TabBrowser, lab: Lab, device?: BrowserContext): Promise<Tab> {
  const tab = await browser.openTab('/test/system/tabs/pages/receipts.html', device);
  return enter(tab, lab.signaling.url);
}

function serverBytes(lab: Lab): number {
  const entries = readdirSync(lab.vaultsFolder, { recursive: true, withFileTypes: true });
  const sizeOf = (path: string): number => statSync(path, { throwIfNoEntry: false })?.size ?? 0;
  const files = entries.filter(entry => entry.isFile());
  return files.reduce((sum, { parentPath, name }) => sum + sizeOf(join(parentPath, name)), 0);
}

/** The line stalls half way through the upload. Resolves to the bytes that are sent after the reload. */
async function reloadHalfWay(tab: Tab, lab: Lab, size: number): Promise<number> {
  await until('half of the upload', () => serverBytes(lab) >= size / 2);
  await shows(tab, /Saving|waiting/);
  await tab.page.reload();
  await shows(await enter(tab, lab.signaling.url), 'All changes saved');
  return Number(await run(tab, 'receipts.line.bytes'));
}

/** A lone visit on a new device so many days later, by its clock and by the server's. */
async function visitLater(browser: TabBrowser, lab: Lab, days: number): Promise<Tab> {
  return visit(browser, lab, await deviceLater(browser, lab, days));
}

/** Uploads a file across a reload, and reads it on a new device. Resolves to the most that each process grew, in MB. */
function transfer(size: number): Promise<{ writer: number; reader: number; server: number }> {
  return withLab(NO_GRACE, async lab => {
    const { path, hashes } = newPhoto(size);
    const browser = await lab.launch({ profile: true });
    const ann = await visit(browser, lab);
    await ann.page.locator('input').setInputFiles(path);
    const writerGrowth = watchGrowth(await renderersOf(browser));
    const serverGrowth = watchGrowth([lab.signaling.pid]);
    await run(ann, `receipts.line.bytesMax = ${size / 2 + MIB / 4}; receipts.attach()`);
    assert.ok((await reloadHalfWay(ann, lab, size)) < 0.52 * size, 'the upload resumes');
    const writer = writerGrowth();
    await browser.close();

    const other = await lab.launch({ profile: true });
    const bob = await visit(other, lab);
    const readerGrowth = watchGrowth(await renderersOf(other));
    assert.deepEqual(await run(bob, 'receipts.read()'), hashes);
    return { writer, reader: readerGrowth(), server: serverGrowth() };
  });
}

/** Ann attaches a photo offline and leaves. Resolves to the tab of Bob, who has then read it alone. */
async function handOver(browser: TabBrowser, lab: Lab, size: number): Promise<Tab> {
  const { path, hashes } = newPhoto(size);
  const ann = await visit(browser, lab, await browser.newContext());
  await shows(ann, 'All changes saved');
  await lab.stopSignaling();
  await ann.page.locator('input').setInputFiles(path);
  await run(ann, `receipts.line.bytesMax = ${size / 2 + MIB / 4}; receipts.attach()`);
  assert.deepEqual(await run(ann, 'receipts.read()'), hashes);
  assert.equal(await run(ann, `receipts.pending(${JSON.stringify(NETWORK)})`), 1);
  await lab.startSignaling();
  assert.ok((await reloadHalfWay(ann, lab, size)) < 0.7 * size, 'the upload resumes');
  await ann.close();

  const operator = new Operator(lab.signaling.url, SECRET);
  try {
    await operator.run('backup --network trip --out trip.tabring').ends(0, / 1 file,/);
  } finally {
    await operator.stopAll();
  }
  const snapshot = readFileSync(operator.path('trip.tabring'));
  assert.ok(snapshot.includes(readFileSync(path).subarray(-100)));

  const bob = await visit(browser, lab, await browser.newContext());
  assert.deepEqual(await run(bob, 'receipts.read()'), hashes);
  return bob;
}

describe('a photo in a vault', () => {
  it('is attached offline, resumes, outlives its author, and is in a backup', () =>
    withBrowser(NO_GRACE, async (browser, lab) => {
      await handOver(browser, lab, 3 * MIB);
    }));

  // `test/services/files/vault.sim.test.ts` deletes the blobs 30 days after the drop.
  long(it)('goes after its row', () =>
    withBrowser(NO_GRACE, async (browser, lab) => {
      const size = 3 * MIB;
      const bob = await handOver(browser, lab, size);
      const id = String(await run(bob, 'receipts.id()'));
      const untilStage = (tab: Tab, stage: string): Promise<void> =>
        until(stage, async () => (await run(tab, `receipts.stage('${id}')`)) === stage);
      // Ann's clock was alone when she attached it. So its first day begins when a visit has the server's clock.
      await untilStage(bob, 'pinned');
      await run(bob, 'receipts.remove()');
      await bob.close();

      for (const [days, stage] of [
        [1.1, 'released'],
        [2.2, 'dropped'],
      ] as const) {
        const tab = await visitLater(browser, lab, days);
        await untilStage(tab, stage);
        await tab.close();
      }
      assert.ok(serverBytes(lab) > size);
      await visitLater(browser, lab, 32.3);
      await until('the deletion', () => serverBytes(lab) < MIB / 4);
    }),
  );

  long(it)(
    'of 200 MB resumes after a reload, with flat memory',
    { timeout: 900_000 },
    async test => {
      const [small, large] = [await transfer(200_000_000), await transfer(400_000_000)];
      for (const who of ['writer', 'reader', 'server'] as const) {
        test.diagnostic(`${who}: +${small[who]} MB for 200 MB, +${large[who]} MB for 400 MB`);
      }
      for (const who of ['writer', 'reader', 'server'] as const) {
        assert.ok(
          large[who] - small[who] < 100,
          `the ${who} holds less than half of the further 200 MB`,
        );
      }
    },
  );
});
