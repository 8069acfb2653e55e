import { expect } from 'chai';
import { Tabring } from '../../src/index.ts';
import { persistSilently } from '../../src/runtime/store/persistence.ts';
import { Stubs } from '../runtime/store/stubs.ts';
import { codeOf, join, leaveAll } from './rings.ts';

const stubs = new Stubs();

describe('a browser that is too old', () => {
  afterEach(() => stubs.restore());

  for (const [owner, name] of [
    [AbortSignal, 'any'],
    [String.prototype, 'isWellFormed'],
  ] as const) {
    it(`gets unsupported without ${name}`, async () => {
      stubs.replace(owner, name, undefined);
      const options = { network: 'old' };
      expect(await codeOf(Tabring.join(options))).to.equal('unsupported');
      expect(await codeOf(Tabring.forget(options))).to.equal('unsupported');
      expect(await codeOf(Tabring.import(new Uint8Array(), options))).to.equal('unsupported');
    });
  }
});

describe('persistent storage in a browser that prompts for it', () => {
  let askedCount = 0;
  const setPermission = (state: PermissionState): void =>
    stubs.replace(Permissions.prototype, 'query', () => Promise.resolve({ state }));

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
  afterEach(() => stubs.restore());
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
