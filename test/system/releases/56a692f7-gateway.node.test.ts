import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type * as gateways from '../../../src/services/access/gateway/index.ts';
import type { Attachment, PartitionStore } from '../../../src/services/collections/index.ts';
import type {} from '../tabs/pages/collections.ts';
import { OLD, withRelease } from './page.ts';

/*
 * Goal: what a gateway of release 56a692f7 and its clients have stored opens whole. Method: a page of that release is the
 * gateway and its clients. Today's page then opens the same databases and files.
 */

const TODAY = '/test/system/tabs/pages/gateway.html';

type Bill = { id: string; home: string; note?: string; file?: Attachment };

/** Runs in pages of both releases. */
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

/** Ann has two groups and 6,100 bytes of files. Bob reads one group, and Cy was removed from it. */
async function fill() {
  await flat.gateway.create();
  const ann = await flat.connect('ann');
  const { groups } = ann.client;
  await ann.client.accept(await flat.gateway.invite({ level: 'reader' }));
  const { id: home } = await groups.create({ label: 'Flat' });
  const { id: other } = await groups.create({ label: 'Garden' });
  for (const device of ['bob', 'cy']) {
    const { client } = await flat.connect(device);
    await client.accept(await groups.invite(home, { level: 'reader' }));
    if (device === 'cy') await groups.remove(home, client.user.id!);
  }
  const invitation = await groups.invite(home, { level: 'writer' });
  // The ring itself stores a short file.
  await ann.attach('a', home, 100);
  await ann.attach('b', home, 6_000);
  await ann.bills.insert({ id: 'hidden', home: other });
  await ann.box.flush();
  const members = await groups.members(home);
  await flat.gateway.close();
  await flat.ring.leave();
  return { home, other, invitation, members };
}

type Filled = Awaited<ReturnType<typeof fill>>;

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

describe('what a gateway of release 56a692f7 has stored', () => {
  it('has its groups, invitations, attachments and quotas, and a group can be deleted', () =>
    withRelease('56a692f7', { signaling: [] }, async (browser, lab) => {
      const context = await browser.newContext();
      const old = await browser.openTab(`${OLD}?wait`, context);
      await old.evaluate(open, lab.signaling.url);
      const filled = await old.evaluate(fill);
      await old.close();
      const tab = await browser.openTab(TODAY, context);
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
