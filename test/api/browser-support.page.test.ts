import { expect } from 'chai';
import { Tabring } from '../../src/index.ts';
import { persistSilently } from '../../src/runtime/store/persistence.ts';
import { expectCode } from '../support/errors.ts';
import { restoredStubs } from '../support/stubs.ts';
import { join, leaveAll } from './rings.ts';

describe('a browser that is too old', () => {
  const stubs = restoredStubs();

  for (const [owner, name] of [
    [AbortSignal, 'any'],
    [String.prototype, 'isWellFormed'],
  ] as const) {
    it(`gets unsupported without ${name}`, async () => {
      stubs.replace(owner, name as never, undefined);
      const options = { network: 'old' };
      await expectCode(Tabring.join(options), 'unsupported');
      await expectCode(Tabring.forget(options), 'unsupported');
      await expectCode(Tabring.import(new Uint8Array(), options), 'unsupported');
    });
  }
});

describe('persistent storage in a browser that prompts for it', () => {
  const stubs = restoredStubs();
  let askedCount = 0;
  const setPermission = (state: PermissionState): void =>
    stubs.replace(Permissions.prototype, 'query', () =>
      Promise.resolve({ state } as PermissionStatus),
    );

  beforeEach(() => {
    askedCount = 0;
    stubs.replace(
      Navigator.prototype,
      'userAgent',
      'Mozilla/5.0 (X11) Gecko/20100101 Firefox/140.0',
    );
    stubs.replace(StorageManager.prototype, 'persist', () => Promise.resolve(++askedCount > 0));
    stubs.replace(StorageManager.prototype, 'persisted', () => Promise.resolve(askedCount > 0));
  });
  afterEach(leaveAll);

  it('is requested by persist(), and not by joining', async () => {
    setPermission('prompt');
    const ring = await join({ store: 'indexeddb' });
    await ring.put('key', 1);
    expect(askedCount).to.equal(0);
    expect(await ring.persist()).to.equal(true);
    expect(askedCount).to.equal(1);
    expect(ring.snapshot().store.isPersistent).to.equal(true);
  });

  it('is requested silently once the user has allowed it', async () => {
    setPermission('granted');
    await persistSilently();
    expect(askedCount).to.equal(1);
  });
});
