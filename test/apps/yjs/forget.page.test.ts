import { expect } from 'chai';
import * as Y from 'yjs';
import { openDocuments, TabringProvider } from '../../../src/apps/yjs/index.ts';
import { Tabring } from '../../../src/index.ts';
import { outbox } from '../../../src/services/collections/index.ts';
import { codeOf } from '../../support/errors.ts';

describe('Tabring.forget in a page with a Yjs provider', () => {
  const network = `forget-text-${crypto.randomUUID()}`;
  after(() => Tabring.forget({ network, force: true }));

  it('saves the last keys before it ends the ring or counts the outbox', async function () {
    this.timeout(60_000);
    const ring = await Tabring.join({ network });
    const documents = openDocuments(ring, 'notes');
    const provider = new TabringProvider(documents, 'a', new Y.Doc());
    await provider.ready();
    await outbox(ring).flush();

    // The edit stays pending, because its commit cannot begin.
    const { transaction, commit } = ring;
    const never = (): Promise<never> => new Promise(() => {});
    Object.assign(ring, { transaction: never, commit: never });
    provider.doc.getText().insert(0, 'typed');

    expect(await codeOf(Tabring.forget({ network }))).to.equal('busy');
    expect(await Tabring.pending({ network })).to.equal(1);

    Object.assign(ring, { transaction, commit });
    provider.doc.destroy();
  });

  it('refuses while a closed page has left text in local storage', async function () {
    this.timeout(60_000);
    await Tabring.forget({ network, force: true });
    const ring = await Tabring.join({ network });
    localStorage.setItem(`${ring.storagePrefix}yjs/my%2Fnotes/peer/0123`, '{}'); // As 0.9.0 has left it.

    const refusal = await Tabring.forget({ network }).catch((error: Error) => error);
    expect(refusal).to.include({ code: 'busy' });
    expect(refusal?.message).to.include('shared text');
    expect(ring.status).not.to.equal('left');
  });
});
