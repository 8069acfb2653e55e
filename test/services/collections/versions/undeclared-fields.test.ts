import { expect } from 'chai';
import * as v from 'valibot';
import { allow } from '../../../../src/services/access/gateway/index.ts';
import {
  collection,
  outbox,
  type PartitionStore,
} from '../../../../src/services/collections/index.ts';
import { codeOf } from '../tasks.ts';
import { MODES, Site } from './site.ts';

const FIELDS = { id: v.string(), from: v.number(), note: v.optional(v.string()) };
const NEW_ROW = v.pipe(
  v.object({ ...FIELDS, to: v.optional(v.number(), 24) }),
  v.check(({ from, to }) => from < to),
);

const oldOf = (store: PartitionStore, offline: boolean) =>
  collection(store, 'shifts', { row: v.object(FIELDS), offline });
const newOf = (store: PartitionStore, offline = false) =>
  collection(store, 'shifts', { row: NEW_ROW, offline });

async function deploy(site: Site) {
  const shifts = newOf(site.office);
  await shifts.insert({ id: 'a', from: 9, to: 12, note: 'early' });
  await site.serve([allow(shifts, { read: 'reader', update: 'writer' })]);
  return shifts;
}

describe('a put of a page that lacks a field', () => {
  const [, OFFLINE_PEER, CLIENT] = MODES;

  it('keeps that field at a gateway, which checks the row with it', () =>
    Site.run(CLIENT, async site => {
      const shifts = await deploy(site);
      const old = oldOf(await site.load(), false);
      await old.put({ id: 'a', from: 10 });
      expect(await codeOf(old.put({ id: 'a', from: 13 }))).to.equal('invalid-row');
      expect(await shifts.get('a')).to.deep.equal({ id: 'a', from: 10, to: 12 });
    }));

  it('keeps that field when a new page sends it', () =>
    Site.run(OFFLINE_PEER, async site => {
      const shifts = await deploy(site);
      const old = oldOf(await site.load(), true);
      await old.localRows();
      await site.disconnect();
      await old.put({ id: 'a', from: 10 });
      const page = await site.load();
      newOf(page, true);
      await outbox(page).flush();
      expect(await shifts.get('a')).to.deep.equal({ id: 'a', from: 10, to: 12 });
    }));
});
