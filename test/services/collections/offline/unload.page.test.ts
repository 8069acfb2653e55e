import { expect } from 'chai';
import { Tabring, TabringError } from '../../../../src/index.ts';
import { collection, outbox } from '../../../../src/services/collections/index.ts';
import { openFiles } from '../../../../src/services/files/index.ts';
import { openLinks } from '../../../../src/services/links/index.ts';
import { codeOf } from '../../../support/errors.ts';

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

describe('a logout after a file was added offline, and its page has closed', () => {
  const network = `unsent-file-${crypto.randomUUID()}`;
  const secret = Tabring.newSecret();

  it('is refused, also by the list of groups', async function () {
    this.timeout(60_000);
    const ring = await Tabring.join({ network, secret });
    await collection(ring, 'notes', { offline: true, files: ['photo'] }).localRows();
    const files = await openFiles(ring);
    Object.assign(ring, {
      transaction: () => Promise.reject(new TabringError('unreachable', 'no majority')),
    });
    await files.add(new Uint8Array(5_000));
    await ring.close();

    const refusal = await Tabring.forget({ network, secret }).catch((error: Error) => error);
    expect(refusal).to.include({ code: 'busy' });
    expect(refusal?.message).to.include('the only copy of a file');

    const links = openLinks({ network, signaling: 'https://signaling.invalid/' });
    await links.import([{ secret, title: 'Trip' }]);
    const { id } = links.state.groups[0]!;
    expect(await codeOf(links.forget())).to.equal('busy');
    expect(await codeOf(links.leave(id))).to.equal('busy');
    expect(links.state.groups[0]).to.include({ unsent: 1, rejected: 0 });

    await links.forget({ force: true });
    await links.close();
  });
});
