import { expect } from 'chai';
import { Tabring } from '../../../src/index.ts';
import { openStore } from '../../../src/runtime/open-store.ts';
import { IndexedDbStore } from '../../../src/runtime/store/indexeddb-store.ts';
import { expectCode } from '../../support/errors.ts';

const KEYS = Array.from({ length: 1_100 }, (_, i) => `key ${i}`);

describe('a store with many items', () => {
  const network = `unread-${crypto.randomUUID()}`;
  after(() => Tabring.forget({ network }));

  it('is decoded on demand, and a record that is no item counts as damage', async function () {
    this.timeout(60_000);
    let ring = await Tabring.join({ network });
    await Promise.all(KEYS.map(key => ring.put(key, key)));
    await ring.leave();
    ring = await Tabring.join({ network });
    expect(await Promise.all(KEYS.map(key => ring.get(key)))).to.deep.equal(KEYS);
    await ring.export(); // Flushes: until then, a value may be on disk only in its transaction's record.
    await ring.leave();

    const store = new IndexedDbStore({ network, peer: ring.id });
    expect((await openStore(store)).unread).to.have.length(KEYS.length);
    await store.write([{ table: 'items', key: 'forged', value: 'no item' }], 'strict');
    await store.close();
    ring = await Tabring.join({ network });
    const found = new Promise<void>(resolve =>
      ring.on('trace', ({ entry }) => entry.text.startsWith('damaged records') && resolve()),
    );
    const stop = new AbortController();
    const reading = ring.get('forged', { signal: stop.signal });
    await found;
    expect(await ring.get('key 0')).to.equal('key 0');
    stop.abort();
    await expectCode(reading, 'aborted');
  });
});
