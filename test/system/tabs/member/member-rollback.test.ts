import assert from 'node:assert/strict';
import { cpSync, writeFileSync } from 'node:fs';
import { describe, it } from 'node:test';
import { NO_GRACE, withLab, type Tab } from '../harness.ts';
import { Operator, PATIENCE_MS } from '../operator.ts';
import type {} from '../pages/rollback.ts';

const PAGE = '/test/system/tabs/pages/rollback.html';
const SECRET = 'for members';

describe('an always-on peer that is put back to an earlier image', () => {
  it("is reported until that is resolved, and the lost writes are in the members' copies", () =>
    withLab(NO_GRACE, async lab => {
      const operator = new Operator(lab.signaling.url, SECRET);
      const start = async (data: string) => {
        const run = operator.run(`--network shop --data ${data} --serve-status 0`);
        await run.said(/keys: all available/);
        return run;
      };
      const browser = await lab.launch();
      // The first is an owner, and the second keeps a standby copy.
      const contexts = { Ann: await browser.newContext(), Bob: await browser.newContext() };
      const visit = async (label: keyof typeof contexts): Promise<Tab> => {
        const tab = await browser.openTab(PAGE, contexts[label]);
        const options = { label, signaling: lab.signaling.url, secret: SECRET };
        await tab.evaluate(given => rollback.join(given), options);
        return tab;
      };
      const patience = { timeoutMs: PATIENCE_MS };
      try {
        await (await start('data')).stop();
        cpSync(operator.path('data'), operator.path('image'), { recursive: true });
        await (await start('data')).stop(); // The members then know a later run than the image's next.
        let peer = await start('data');
        let ann = await visit('Ann');
        const bob = await visit('Bob');
        await ann.waitFor(() => rollback.ring.snapshot().replicas.activeCells > 0, patience);
        await ann.evaluate(() => rollback.ring.put('order', 'a pot of tea'));
        for (const tab of [ann, bob]) {
          await tab.waitFor(() => rollback.hasStored('a pot of tea'), patience);
        }
        await peer.stop();
        await ann.close();

        // Bob's tab has stayed open, and Ann returns.
        peer = await start('image');
        const [url] = await peer.said(/http:\S+\/health/);
        ann = await visit('Ann');
        for (const [label, tab] of Object.entries({ Ann: ann, Bob: bob })) {
          await peer.said(
            new RegExp(`problem: .* lost writes: ${label} noticed it .* keeps its copy`),
          );
          assert.ok((await tab.evaluate(() => rollback.problems)).includes('rolled-back'));
          assert.equal(await tab.evaluate(() => rollback.ring.get('order')), undefined);
          writeFileSync(
            operator.path(label),
            Buffer.from(await tab.evaluate(() => rollback.kept())),
          );
          await operator.run(`dump ${label}`).ends(0, /"key":"order","value":"a pot of tea"/);
        }
        assert.equal(await ann.evaluate(() => rollback.recoveryCount()), 1);
        assert.equal((await fetch(url)).status, 503);
        await operator.run('status --network shop').ends(0, /problem: .* lost writes/);
        await operator.run('resolve --network shop', 'shop\n').ends(0, /Resolved/);
        await peer.said(/lost writes[^]*problems: none/);
        assert.equal((await fetch(url)).status, 200);
      } finally {
        await operator.stopAll();
      }
    }));
});
