import { expect } from 'chai';
import { openDB } from 'idb';
import { storedIdentity } from '../../../src/services/access/client/identity.ts';
import { untilEqual } from '../collections/tasks.ts';

describe("a device's stored identity", () => {
  it('loses its key and its actions beside a tab that keeps the outbox open', async () => {
    const identity = await storedIdentity(crypto.randomUUID(), 'default');
    const prefix = identity.storagePrefix!;
    const databases = async (): Promise<string> =>
      (await indexedDB.databases())
        .flatMap(({ name = '' }) => (name.startsWith(prefix) ? name.slice(prefix.length) : []))
        .join();

    // This connection ignores `versionchange`, as that of a suspended tab does.
    const outbox = await openDB(`${prefix}offline`, 1, {
      upgrade: created => void created.createObjectStore('records'),
    });
    await outbox.put('records', 'an edit', 'action/1');

    const forgotten = identity.forget();
    await untilEqual(databases, 'offline');
    expect(await outbox.count('records')).to.equal(0);

    outbox.close();
    await forgotten;
    expect(await databases()).to.equal('');
  });

  it('tells a page of the logout that has missed the broadcast', async () => {
    const network = crypto.randomUUID();
    const identity = await storedIdentity(network, 'default');

    // A page gets no events for its own changes of local storage, so a frame repeats the notice.
    const frame = document.body.appendChild(document.createElement('iframe'));
    const other = frame.contentWindow!;
    const noticed = new Promise<StorageEvent>(resolve => {
      other.addEventListener('storage', event => event.key?.includes(network) && resolve(event));
    });
    let heardCount = 0;
    const stop = identity.onForgotten!(() => (heardCount += 1));

    await identity.forget();
    await untilEqual(() => heardCount, 1);

    const { key, newValue } = await noticed;
    expect(localStorage.getItem(key!)).to.equal(null);
    other.localStorage.setItem(key!, newValue!);
    other.localStorage.removeItem(key!);
    await untilEqual(() => heardCount, 2);

    stop();
    frame.remove();
  });
});
