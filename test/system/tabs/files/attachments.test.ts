import assert from 'node:assert/strict';
import { createHash, randomBytes } from 'node:crypto';
import { appendFileSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, describe, it, type TestContext } from 'node:test';
import { isLong, long } from '../../../support/scale.ts';
import { Lab, NO_GRACE } from '../harness.ts';
import { Operator } from '../operator.ts';
import type { AttachmentsPage } from '../pages/attachments.ts';
import { renderersOf, watchGrowth } from './memory.ts';

/*
 * Goal: a client uploads a large file through a reload and two broken links, while its small writes go on, and another
 * client reads it back bit for bit. Method: one browser for each party, so that its renderer's memory can be sampled.
 */

const MIB = 2 ** 20;
const SIZE = isLong ? 200_000_000 : 12_000_000;
const IN_TIME = { timeout: isLong ? 600_000 : 120_000 };
const PEER = `import { collection } from 'tabring/collections';
  import { allow, serve } from 'tabring/gateway';
  export default async function (ring) {
    const rules = [allow(collection(ring, 'docs', { files: ['file'] }), { read: 'reader', insert: 'writer' })];
    const gateway = await serve(ring, { rules });
    const { address } = await gateway.create();
    console.log('admits', address, (await gateway.invite({ level: 'writer', uses: 2 })).secret);
  }`;

type Target = Parameters<AttachmentsPage['connect']>[0];

// `access/attachments/transfer.test.ts` resumes such transfers, and `rooms.test.ts` has a photo in real browsers.
long(describe)('an attachment in real browsers', () => {
  const folder = mkdtempSync(join(tmpdir(), 'tabring-attachments-'));
  const [path, hashes] = [join(folder, 'large.bin'), [] as string[]];
  let lab: Lab;
  let operator: Operator;
  before(async () => {
    for (let at = 0; at < SIZE; at += MIB) {
      const bytes = randomBytes(Math.min(MIB, SIZE - at));
      appendFileSync(path, bytes);
      hashes.push(createHash('sha256').update(bytes).digest('base64'));
    }
    lab = await Lab.start(NO_GRACE);
    operator = new Operator(lab.signaling.url, 'the secret of the always-on peer');
  });
  after(async () => {
    await operator.stopAll();
    await lab.close();
    rmSync(folder, { recursive: true });
  });

  async function open() {
    const browser = await lab.launch({ profile: true });
    const { page } = await browser.openTab('/test/system/tabs/pages/attachments.html');
    const call = async <Name extends keyof AttachmentsPage>(
      name: Name,
      ...args: Parameters<AttachmentsPage[Name]>
    ) => {
      await page.waitForFunction(`'attachments' in window`);
      return page.evaluate<Awaited<ReturnType<AttachmentsPage[Name]>>>(
        `attachments.${name}(...${JSON.stringify(args)})`,
      );
    };
    const watchMemory = async () => watchGrowth(await renderersOf(browser));
    return { browser, page, call, watchMemory };
  }

  async function transfer(test: TestContext, target: Target, secret: string): Promise<void> {
    const writer = await open();
    await writer.call('connect', target, secret);
    const writerGrowth = await writer.watchMemory();
    await writer.page.locator('input').setInputFiles(path);
    const timesMs = [performance.now()];
    await writer.call('attach');
    await writer.page.reload();
    await writer.call('connect', target, secret);
    timesMs.push(performance.now());
    const { breakCount, delaysMs, rejected } = await writer.call('upload');
    timesMs.push(performance.now());
    assert.deepEqual({ breakCount, rejected }, { breakCount: 2, rejected: [] });
    assert.ok(delaysMs.length > 0, 'small writes commit before the row of the file');
    test.diagnostic(`writer: +${writerGrowth()} MB`);
    assert.deepEqual(await writer.call('forget'), []);
    await writer.browser.close();

    const reader = await open();
    await reader.call('connect', target, secret);
    const readerGrowth = await reader.watchMemory();
    const startMs = performance.now();
    assert.deepEqual(await reader.call('read'), hashes);
    const [saveMs, uploadMs] = [1, 2].map(at => Math.round(timesMs[at]! - timesMs[at - 1]!));
    const sorted = delaysMs.toSorted((a, b) => a - b);
    test.diagnostic(`reader: +${readerGrowth()} MB`);
    test.diagnostic(
      `saved in ${saveMs} ms, uploaded in ${uploadMs}, read in ${Math.round(performance.now() - startMs)}`,
    );
    test.diagnostic(
      `${sorted.length} small writes: median ${sorted[sorted.length >> 1]} ms, slowest ${sorted.at(-1)}`,
    );
    await reader.browser.close();
  }

  it('passes a gateway in a tab, over WebRTC', IN_TIME, async test => {
    const gateway = await open();
    const { address, secret } = await gateway.call('serve', lab.signaling.url);
    const growth = await gateway.watchMemory();
    await transfer(test, { address, signaling: lab.signaling.url }, secret);
    test.diagnostic(`gateway: +${growth()} MB`);
    await gateway.browser.close();
  });

  it('passes the always-on peer, over a WebSocket', IN_TIME, async test => {
    writeFileSync(join(folder, 'peer.js'), PEER);
    const member = operator.run(`--network archive --module ${folder}/peer.js --serve-clients 0`);
    const [, port] = await member.said(/clients: .*port (\d+)/);
    const [, address = '', secret = ''] = await member.said(/admits (\w{40}) (\w{64})/);
    await transfer(test, { address, url: `ws://127.0.0.1:${port}` }, secret);
    assert.doesNotMatch(member.output, /uncaught/);
  });
});
