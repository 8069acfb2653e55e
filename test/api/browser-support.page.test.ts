import { expect } from 'chai';
import { Tabring } from '../../src/index.ts';
import { connect } from '../../src/services/access/client/connect.ts';
import { openView } from '../../src/services/views/reader/view.ts';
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

describe('a page whose old library has replaced built-in functions', () => {
  type Replacement = (this: never, ...args: never[]) => unknown;
  const OLD: readonly [name: string, owner: object, value: Replacement][] = [
    ['Array.from', Array, (list: unknown[]) => Array.prototype.slice.call(list)],
    [
      'Array.prototype.entries',
      Array.prototype,
      function (this: unknown[]) {
        return [...this];
      },
    ],
    [
      'Array.prototype.reduce',
      Array.prototype,
      function (this: unknown[]) {
        return this;
      },
    ],
    [
      'Array.prototype.toJSON',
      Array.prototype,
      function (this: unknown[]) {
        return `[${this.join()}]`;
      },
    ],
    ['Date.now', Date, () => new Date()],
    ['Object.prototype.extend', Object.prototype, () => {}],
  ];

  /** The test runner needs the standard functions, so the replacement ends before anything is awaited. */
  function beside<T>(owner: object, key: string, value: Replacement, call: () => T): T {
    const standard = Object.getOwnPropertyDescriptor(owner, key);
    Reflect.set(owner, key, value);
    try {
      return call();
    } finally {
      if (standard) Object.defineProperty(owner, key, standard);
      else Reflect.deleteProperty(owner, key);
    }
  }

  afterEach(leaveAll);

  for (const [name, owner, value] of OLD) {
    it(`gets unsupported, which names ${name}`, async () => {
      const signaling = location.origin;
      const calls = beside(owner, name.split('.').at(-1)!, value, () => [
        Tabring.join({ network: 'old' }),
        connect({ network: 'old', address: '', signaling }),
        openView({ secret: '', signaling }),
      ]);

      for (const result of await Promise.allSettled(calls)) {
        const { reason } = result as PromiseRejectedResult;
        expect(reason).to.include({ code: 'unsupported' });
        expect(reason.message).to.include(`has changed ${name}, as`);
      }
    });
  }

  it('joins beside a correct polyfill', async () => {
    const { from } = Array;
    const polyfill = (...args: Parameters<typeof from>): unknown => from(...args);
    const ring = await beside(Array, 'from', polyfill, () => join({ store: 'memory' }));
    await ring.put('key', 1);
    expect(await ring.get('key')).to.equal(1);
  });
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
