import { existsSync, readdirSync } from 'node:fs';
import { expect } from 'chai';
import { SPACE } from '../../services/objects/subject.ts';
import { RULES, type Context, type Subject, type Wait } from './service-rules.ts';

/* The suite must notice a broken rule. Each defect is added to a real service, which passes without it. */

const real: Subject = SPACE;

function afterOpen(spoil: (handle: object, context: Context) => unknown): Partial<Subject> {
  const open = async (context: Context): Promise<object> => {
    const handle = await real.open(context);
    await spoil(handle, context);
    return handle;
  };
  return { open };
}

function mapValues<T>(record: Record<string, T>, change: (value: T) => T): Record<string, T> {
  return Object.fromEntries(Object.entries(record).map(([name, value]) => [name, change(value)]));
}

function withWait(change: (wait: Wait) => Wait): Partial<Subject> {
  return { calls: (...all) => mapValues(real.calls(...all), call => wait => call(change(wait))) };
}

/** Remembers the first value for each key. */
const firsts = new WeakMap<object, unknown>();
const first = <T>(key: object, value: T): T =>
  (firsts.get(key) ?? (firsts.set(key, value), value)) as T;

const DEFECTS: Record<keyof typeof RULES, Partial<Subject>> = {
  'closes once, and refuses later calls with a code': afterOpen(handle => {
    const { close } = handle as { close(): unknown };
    Object.assign(handle, { close: () => void close.call(handle) });
  }),
  'closes by `await using`': afterOpen(handle =>
    Object.assign(handle, { [Symbol.asyncDispose]() {} }),
  ),
  'leaves no timer or listener when the ring is left': afterOpen((_, { ring }) =>
    ring.environment.after(600_000, () => {}),
  ),
  'has told this suite of all its methods': afterOpen(handle =>
    Object.assign(handle, { more() {} }),
  ),
  'rejects a call whose signal has fired': withWait(wait => (wait.signal?.aborted ? {} : wait)),
  'ends a waiting call at its deadline or its signal, and lets go of the signal': withWait(
    wait => ({ ...wait, timeoutMs: 60_000 }),
  ),
  'calls listeners until they unsubscribe, also beside one that throws': {
    listeners: (...all) =>
      mapValues(real.listeners!(...all), listen => one => (listen(one), () => {})),
  },
  'refuses a bad argument with an error of its own class': {
    misuse: (_, { ring }) => ring.get(''),
  },
  'gives a background error to `onError`, or else reports it': {
    failInBackground: (context, options) =>
      real.failInBackground!(context, { onError() {}, ...options }),
  },
  'shares its state with a second open, and can be opened again after a close': {
    open: context => first(context.ring, real.open(context)),
  },
  'keeps what it has stored across a reload': afterOpen(
    (handle, context) =>
      first(context.sim, context.ring) !== context.ring && real.write(handle, context),
  ),
  'counts no background work as a write that delays `close` or an unload': afterOpen(
    (_, { ring, sim }) =>
      void sim.sleep(30_000).then(() => Promise.allSettled([ring.put('tick', 1)])),
  ),
  'has a React hook': { hook: 'useNothing' },
};

describe('the conformance suite of services', () => {
  for (const [broken, defect] of Object.entries(DEFECTS)) {
    it(`rejects by one rule if a service breaks “${broken}”`, async () => {
      const rejected: string[] = [];
      for (const [title, rule] of Object.entries(RULES)) {
        await rule({ ...real, ...defect }).catch(() => rejected.push(title));
      }
      expect(rejected).to.deep.equal([broken]);
    });
  }

  it('runs for every service and app', () => {
    const folders = ['services', 'apps'].flatMap(kind =>
      readdirSync(new URL(`../../../src/${kind}`, import.meta.url)).map(name => `${kind}/${name}`),
    );
    const hasTest = (folder: string) =>
      existsSync(new URL(`../../${folder}/contract.test.ts`, import.meta.url));
    expect(folders.filter(folder => !hasTest(folder))).to.deep.equal([]);
  });
});
