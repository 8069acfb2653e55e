import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type * as gateways from '../../../../src/services/access/gateway/index.ts';
import type { Attachment, PartitionStore } from '../../../../src/services/collections/index.ts';
import { Frozen } from '../../releases/frozen.ts';
import { withBrowser } from '../harness.ts';
import type {} from '../pages/collections.ts';

/*
 * Goal: what a gateway of release 0.5.0 and its clients have stored opens whole. Method: one page of that release was the
 * gateway and its clients. Today's page opens the same databases and files.
 */

const TODAY = '/test/system/tabs/pages/gateway.html';

type Bill = { id: string; home: string; note?: string; file?: Attachment };

async function open(signaling: string) {
  const { allow, serve } = (window as unknown as { gateway: typeof gateways }).gateway;
  const { collection, outbox } = window.collections;
  const secret = 'a made-up secret for a test';
  const ring = await window.Tabring.join({ network: 'test', signaling, secret });
  const billsOf = (store: PartitionStore) =>
    collection<Bill>(store, 'bills', {
      indexes: { byHome: ['home'] },
      files: ['file'],
      offline: store !== ring,
    });
  const bills = billsOf(ring);
  const gateway = await serve(ring, {
    rules: [allow(bills, { group: 'home', read: 'reader', insert: 'writer', update: 'writer' })],
    groups: { create: 'reader', newcomers: true },
    fileBytes: 10_000,
  });
  const connect = async (device: string) => {
    const client = await gateway.connect({ device });
    const [own, box] = [billsOf(client), outbox(client)];
    box.listen(() => {}); // The page shows its rejected edits.
    return {
      ...{ client, box, bills: own },
      /** The file repeats the key. */
      async attach(id: string, home: string, size: number) {
        await own.insert({ id, home, file: await client.files.add(new Blob([id.repeat(size)])) });
      },
      async rejections() {
        await box.flush();
        return box.state.rejected.map(({ error }) => error.code);
      },
    };
  };
  const flat = { ring, bills, gateway, connect };
  Object.assign(window, { flat });
  return null as unknown as typeof flat;
}

declare const flat: Awaited<ReturnType<typeof open>>;

/**
 * Ann has two groups, `home` and `other`, and 6,100 bytes of files in the first. Bob reads that group, and Cy was removed
 * from it. The invitation is a writer's, and is unused.
 */
type Filled = { home: string; other: string; invitation: string; members: unknown[] };

async function use({ home, other, invitation }: Filled) {
  const [ann, bob] = [await flat.connect('ann'), await flat.connect('bob')];
  const [cy, dee] = [await flat.connect('cy'), await flat.connect('dee')];
  const { groups } = ann.client;
  const members = await groups.members(home);
  const labels = (await groups.list()).map(({ label, level }) => `${label} ${level}`).sort();
  await dee.client.accept(invitation);
  const rows = await Promise.all([ann, bob, cy, dee].map(one => one.bills.where({}).all()));
  const texts = await Promise.all(
    ['a', 'b'].map(async id => (await bob.bills.file(id, 'file')).text()),
  );
  await bob.bills.update('a', { note: 'of a reader' });
  await ann.attach('c', other, 5_000);
  const codes = [await bob.rejections(), await ann.rejections()];

  await groups.delete(home);
  await new Promise<void>(resolve => {
    flat.bills.where({ home }).observe(left => void (left.length === 0 && resolve()));
  });
  await ann.box.retry(ann.box.state.rejected[0]!.id);
  const codesAfterDeletion = await ann.rejections();
  const ids = rows.map(own => own.map(({ id }) => id).sort());
  return { members, labels, ids, texts, codes, codesAfterDeletion };
}

describe('what a gateway of release 0.5.0 has stored', () => {
  it('has its groups, invitations, attachments and quotas, and a group can be deleted', () =>
    withBrowser({ signaling: [] }, async (browser, lab) => {
      const frozen = new Frozen<Filled>('56a692f7/gateway');
      const filled = frozen.facts;
      const tab = await browser.openTab(TODAY, await frozen.restoreBrowser(browser, 'ann'));
      await tab.evaluate(open, lab.signaling.url);
      assert.deepEqual(await tab.evaluate(use, filled), {
        members: filled.members,
        labels: ['Flat admin', 'Garden admin'],
        ids: [['a', 'b', 'hidden'], ['a', 'b'], [], ['a', 'b']],
        texts: ['a'.repeat(100), 'b'.repeat(6_000)],
        codes: [['denied'], ['over-quota']],
        codesAfterDeletion: [],
      });
    }));
});
