import { expect } from 'chai';
import { Tabring } from '../../../../src/index.ts';
import { collection, outbox } from '../../../../src/services/collections/index.ts';

const doesAsk = (): boolean => !dispatchEvent(new Event('beforeunload', { cancelable: true }));

describe('a page with an offline collection', () => {
  const network = `unload-${crypto.randomUUID()}`;
  after(() => Tabring.forget({ network }));

  it('asks before it unloads only while an edit is shown but not saved', async function () {
    this.timeout(60_000);
    const ring = await Tabring.join({ network });
    const notes = collection(ring, 'notes', { offline: true });
    await notes.localRows();
    const before = doesAsk();
    const shown = new Promise<boolean>(resolve => {
      notes.where({}).observe(rows => rows.length > 0 && resolve(doesAsk()), { optimistic: true });
    });
    await notes.insert(new Proxy({ id: 'a', tags: new Proxy(['new'], {}) }, {}));
    expect([before, await shown, doesAsk()]).to.deep.equal([false, true, false]);
    expect(await notes.get('a')).to.deep.equal({ id: 'a', tags: ['new'] });
    expect(outbox(ring).state.pending).to.deep.equal([]);
    await ring.leave();
  });
});
