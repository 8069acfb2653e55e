import { expect } from 'chai';
import * as v from 'valibot';
import { Tabring } from '../../../../src/index.ts';
import { collection, RowsSource } from '../../../../src/services/collections/index.ts';
import { readRaw } from '../../../runtime/store/raw-database.ts';
import { until } from '../../../support/promises.ts';

const ROWS = Array.from({ length: 510 }, (_, id) => ({ id }));
const SECRETS = ['the secret of ann', 'the secret of bob'] as const;

describe('the first rows of an offline collection', () => {
  const network = `pages-${crypto.randomUUID()}`;
  after(() => Promise.all(SECRETS.map(secret => Tabring.forget({ network, secret }))));

  async function visit(secret: string) {
    const ring = await Tabring.join({ network, secret });
    const notes = collection(ring, 'notes', { row: v.object({ id: v.number() }), offline: true });
    const view = new RowsSource(notes.where({}), 3);
    await new Promise<void>(resolve => view.listen(resolve));
    return { ring, notes, first: view.state };
  }

  it('come before the store and the copy are read, and only with their secret', async function () {
    this.timeout(60_000);
    const { ring, notes } = await visit(SECRETS[0]);
    await notes.insertAll(ROWS);
    const name = `${ring.storagePrefix}offline`;
    await until(async () => (await readRaw(name, 'records', 'pages/notes')) !== undefined);
    await ring.leave();
    expect((await visit(SECRETS[1])).first.rows).to.deep.equal([]);

    // Both are read with `getAll`, whose answers are now held back.
    const { getAll } = IDBObjectStore.prototype;
    const held: IDBRequest[] = [];
    let isHolding = true;
    IDBObjectStore.prototype.getAll = function (...query) {
      const request = getAll.apply(this, query);
      request.addEventListener('success', event => {
        if (!isHolding) return;
        event.stopImmediatePropagation();
        held.push(request);
      });
      return request;
    };
    try {
      const next = await visit(SECRETS[0]);
      expect(next.first).to.deep.include({ rows: ROWS.slice(0, 3), hasMore: true, isLocal: true });
      expect(next.ring.status).to.equal('joining');
    } finally {
      IDBObjectStore.prototype.getAll = getAll;
      isHolding = false;
      for (const request of held) request.dispatchEvent(new Event('success'));
    }
  });
});
