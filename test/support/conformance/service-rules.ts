import { getEventListeners } from 'node:events';
import { expect } from 'chai';
import {
  CodedError,
  TabringError,
  type Closable,
  type JoinOptions,
  type Tabring,
} from '../../../src/index.ts';
import * as react from '../../../src/react/index.ts';
import { Simulation } from '../../../src/simulation/index.ts';
import { writesOf } from '../../../src/kit/writes.ts';

/*
 * The contract of docs/services/overview.md, as rules that any service can be held to. A service describes itself as a
 * `Subject`, and its `contract.test.ts` passes that to `describeService`.
 */

export type Wait = { readonly signal?: AbortSignal; readonly timeoutMs?: number };

export interface Context {
  readonly ring: Tabring;
  readonly sim: Simulation;
}

export interface Subject<Handle extends object = object> {
  /** What the service needs of its network, such as a vault. */
  readonly joinOptions?: Partial<JoinOptions>;
  /** Opens the service, under the same name each time, with all that it runs in the background. */
  open(context: Context): Handle | Promise<Handle>;
  /** Why the handle has no `close`. It must then hold nothing; `leave` is checked all the same. */
  readonly holdsNothing?: string;
  /** Why a call after `close` opens the service again. It must then succeed; after `leave` it must still fail. */
  readonly reopens?: string;
  /** Why a second open has a state of its own. */
  readonly sharesNothing?: string;
  /** The name of its hook in `tabring/react`, or why a page needs none. */
  readonly hook: `use${string}` | { readonly none: string };
  /** Changes what the service stores or shares. `read` then differs from before. */
  write(handle: Handle, context: Context): Promise<unknown>;
  read(handle: Handle, context: Context): Promise<unknown>;
  /** Why `read` differs after a reload. */
  readonly storesNothing?: string;
  /** Every method that can wait, by its name, with valid arguments. `write` has run before. */
  calls(handle: Handle, context: Context): Record<string, (wait: Wait) => Promise<unknown>>;
  /** The remaining methods, which return without waiting for the ring or other tabs. */
  readonly immediate: readonly string[];
  /** Every `observe` and `on`, by its name. `write` makes each of them call its listener. */
  listeners?(handle: Handle, context: Context): Record<string, (listener: () => void) => unknown>;
  /** Starts background work that fails, once with `onError` and once without. */
  failInBackground?(context: Context, options: { onError?: (error: unknown) => void }): unknown;
  /** Makes a call with a bad argument. */
  misuse(handle: Handle, context: Context): unknown;
}

/** Long enough for anything that a service starts or ends in the background. */
const SETTLE_MS = 5_000;

/** One tab on a simulated ring. It records what the service leaves behind, and what it reports. */
class Probe implements Context {
  readonly timers = new Map<object, Error>();
  readonly listeners = new Map<unknown, Error>();
  readonly reported: unknown[] = [];
  readonly ring: Tabring;
  readonly sim: Simulation;

  constructor(sim: Simulation, ring: Tabring) {
    this.sim = sim;
    this.ring = ring;
    const { environment } = ring;
    const { after } = environment;
    // test/api/services.test.ts shows that what is reported here also becomes a `problem` event.
    environment.reportError = error => void this.reported.push(error);
    environment.after = (delayMs, callback) => {
      const key = {};
      this.timers.set(key, new Error(`${delayMs} ms`));
      const cancel = after(delayMs, () => (this.timers.delete(key), callback()));
      return () => (this.timers.delete(key), cancel());
    };
    environment.timeout = delayMs => {
      const controller = new AbortController();
      environment.after(delayMs, () => controller.abort(new DOMException('late', 'TimeoutError')));
      return controller.signal;
    };
    const [add, remove] = [ring.addEventListener.bind(ring), ring.removeEventListener.bind(ring)];
    ring.addEventListener = (...values: Parameters<typeof add>) => {
      this.listeners.set(values[1], new Error(values[0]));
      add(...values);
    };
    ring.removeEventListener = (...values: Parameters<typeof remove>) => {
      this.listeners.delete(values[1]);
      remove(...values);
    };
  }

  /** What a call throws or rejects with: `'resolved'` if nothing, and `'pending'` if it does not end in time. */
  outcome(call: () => unknown, withinMs = SETTLE_MS): Promise<unknown> {
    const ended = (async () => call())().then(
      () => 'resolved',
      (error: unknown) => error,
    );
    return Promise.race([ended, this.sim.sleep(withinMs).then(() => 'pending')]);
  }
}

function join(sim: Simulation, subject: Subject): Promise<Tabring> {
  return sim.join({ network: 'contract', role: 'member', ...subject.joinOptions });
}

function inTab(subject: Subject, test: (probe: Probe) => Promise<void>): Promise<void> {
  const sim = new Simulation({ seed: 1, slotCount: 4, hasCodec: false });
  const run = async (): Promise<void> => {
    const probe = new Probe(sim, await join(sim, subject));
    await test(probe);
    expect(probe.reported, 'background errors').to.deep.equal([]);
  };
  return sim.drive(run, { withinMs: 3_600_000 });
}

/** Runs a test on a service that has been opened and written to. */
function opened(subject: Subject, test: (handle: Closable, probe: Probe) => Promise<void>) {
  return inTab(subject, async probe => {
    const handle = await subject.open(probe);
    await subject.write(handle, probe);
    await test(handle as Closable, probe);
  });
}

async function expectRefusals(subject: Subject, handle: object, probe: Probe): Promise<void> {
  for (const [name, call] of Object.entries(subject.calls(handle, probe))) {
    const outcome = await probe.outcome(() => call({}));
    if (subject.reopens && probe.ring.status !== 'left') expect(outcome, name).to.equal('resolved');
    else expect(outcome, `a later ${name}`).to.be.instanceOf(CodedError);
  }
}

/** Where each leftover was created. Formatting a stack is slow, so it waits until here. */
function stacksOf(origins: Map<unknown, Error>): string {
  return [...origins.values()].map(({ stack }) => stack).join('\n');
}

function methodsOf(handle: object): string[] {
  const bases = new Set([null, Object.prototype, Function.prototype, EventTarget.prototype]);
  const names = new Set<string>();
  for (let of = handle; !bases.has(of); of = Object.getPrototypeOf(of)) {
    for (const [name, { value }] of Object.entries(Object.getOwnPropertyDescriptors(of))) {
      if (typeof value === 'function' && name !== 'constructor') names.add(name);
    }
  }
  return [...names];
}

export const RULES = {
  'closes once, and refuses later calls with a code': subject =>
    opened(subject, async (handle, probe) => {
      if (subject.holdsNothing) return void expect(handle).not.to.have.property('close');
      const closing = handle.close();
      expect(closing, 'the result of close').to.be.instanceOf(Promise);
      await Promise.all([closing, handle.close(), handle[Symbol.asyncDispose]()]);
      await expectRefusals(subject, handle, probe);
    }),

  'closes by `await using`': subject =>
    opened(subject, async (handle, probe) => {
      if (subject.holdsNothing) {
        return void expect(handle).not.to.have.property(Symbol.asyncDispose);
      }
      await handle[Symbol.asyncDispose]();
      await expectRefusals(subject, handle, probe);
    }),

  'leaves no timer or listener when the ring is left': subject =>
    opened(subject, async (handle, probe) => {
      for (const listen of Object.values(subject.listeners?.(handle, probe) ?? {})) {
        listen(() => {});
      }
      await probe.sim.sleep(SETTLE_MS);
      await subject.write(handle, probe);
      await probe.ring.leave();
      await probe.sim.sleep(0);
      expect(stacksOf(probe.timers), 'timers').to.equal('');
      expect(stacksOf(probe.listeners), 'listeners').to.equal('');
      await expectRefusals(subject, handle, probe);
    }),

  'has told this suite of all its methods': subject =>
    opened(subject, async (handle, probe) => {
      const listed = { ...subject.calls(handle, probe), ...subject.listeners?.(handle, probe) };
      const known = new Set([...Object.keys(listed), ...subject.immediate, 'close']);
      expect(methodsOf(handle).filter(name => !known.has(name))).to.deep.equal([]);
    }),

  'rejects a call whose signal has fired': subject =>
    opened(subject, async (handle, probe) => {
      for (const [name, call] of Object.entries(subject.calls(handle, probe))) {
        const error = await probe.outcome(() => call({ signal: AbortSignal.abort() }));
        expect(error, name).to.be.instanceOf(CodedError).and.include({ code: 'aborted' });
      }
    }),

  'ends a waiting call at its deadline or its signal, and lets go of the signal': subject =>
    opened(subject, async (handle, probe) => {
      const others = [
        await join(probe.sim, subject),
        await join(probe.sim, subject),
        await join(probe.sim, subject),
      ];
      await probe.sim.sleep(3 * SETTLE_MS);
      for (const other of others) probe.sim.crash(other);
      for (const [name, call] of Object.entries(subject.calls(handle, probe))) {
        const controller = new AbortController();
        const { signal } = controller;
        const late = await probe.outcome(() => call({ signal, timeoutMs: 500 }), 1_000);
        if (late !== 'resolved') {
          expect(late, `${name} at its deadline`).to.be.instanceOf(CodedError);
        }
        await probe.sim.sleep(1); // The parallel steps of a call end at the same deadline, one by one.
        expect(getEventListeners(signal, 'abort'), `listeners of ${name}`).to.deep.equal([]);
        void probe.sim.sleep(100).then(() => controller.abort());
        const cut = await probe.outcome(() => call({ signal }), 200);
        if (cut !== 'resolved') expect(cut, `${name} at its signal`).to.be.instanceOf(CodedError);
      }
    }),

  'calls listeners until they unsubscribe, also beside one that throws': subject =>
    opened(subject, async (handle, probe) => {
      for (const [name, listen] of Object.entries(subject.listeners?.(handle, probe) ?? {})) {
        const mistake = new Error('a mistake of the listener');
        let count = 0;
        const stops = [
          listen(() => {
            throw mistake;
          }),
          listen(() => void count++),
        ];
        const change = async (): Promise<void> => {
          await probe.sim.sleep(SETTLE_MS);
          count = 0;
          await subject.write(handle, probe);
          await probe.sim.sleep(SETTLE_MS);
        };
        await change();
        expect(count, `calls of ${name}`).to.be.above(0);
        for (const stop of stops) expect(stop, `the result of ${name}`).to.be.a('function');
        for (const stop of [...stops, ...stops]) (stop as () => void)();
        expect([...new Set(probe.reported.splice(0))], `reports of ${name}`).to.deep.equal([
          mistake,
        ]);
        await change();
        expect(count, `calls of ${name} after it was stopped`).to.equal(0);
      }
    }),

  'refuses a bad argument with an error of its own class': subject =>
    opened(subject, async (handle, probe) => {
      const error = await probe.outcome(() => subject.misuse(handle, probe));
      expect(error).to.be.instanceOf(CodedError).and.not.instanceOf(TabringError);
      expect(error).to.include({ code: 'invalid-argument' });
    }),

  'gives a background error to `onError`, or else reports it': async subject => {
    for (const hasOnError of subject.failInBackground ? [true, false] : []) {
      await inTab(subject, async probe => {
        const errors: unknown[] = [];
        const onError = (error: unknown): void => void errors.push(error);
        await subject.failInBackground?.(probe, hasOnError ? { onError } : {});
        await probe.sim.sleep(SETTLE_MS);
        expect(hasOnError ? errors : probe.reported.splice(0), 'errors').to.have.length.above(0);
      });
    }
  },

  'shares its state with a second open, and can be opened again after a close': subject =>
    inTab(subject, async probe => {
      const [first, second] = await Promise.all([subject.open(probe), subject.open(probe)]);
      const before = await subject.read(second, probe);
      await subject.write(first, probe);
      const written = await subject.read(second, probe);
      if (subject.sharesNothing) return void expect(written).to.deep.equal(before);
      expect(written, 'what the second open reads').not.to.deep.equal(before);
      if (subject.holdsNothing) return;
      await (first as Closable).close();
      // As in StrictMode: closing the first handle must not close another one.
      await subject.write(first === second ? await subject.open(probe) : second, probe);
    }),

  'keeps what it has stored across a reload': subject =>
    opened(subject, async (handle, probe) => {
      const written = await subject.read(handle, probe);
      const next = new Probe(probe.sim, await probe.sim.reload(probe.ring));
      const found = await subject.read(await subject.open(next), next);
      if (subject.storesNothing) expect(found).not.to.deep.equal(written);
      else expect(found).to.deep.equal(written);
      expect(next.reported, 'background errors').to.deep.equal([]);
    }),

  'counts no background work as a write that delays `close` or an unload': subject =>
    opened(subject, async (_, probe) => {
      await probe.sim.sleep(SETTLE_MS);
      const { ends } = writesOf(probe.ring)!;
      expect(ends.size, 'open writes').to.equal(0);
      const origins = new Map<unknown, Error>();
      ends.add = write => (origins.set(write, new Error('a write')), ends);
      await probe.sim.sleep(12 * SETTLE_MS);
      expect(stacksOf(origins), 'writes').to.equal('');
    }),

  'has a React hook': async ({ hook }) => {
    if (typeof hook === 'string') expect(react).to.have.property(hook).that.is.a('function');
    else expect(hook.none, 'the reason').not.to.equal('');
  },
} satisfies Record<string, (subject: Subject) => Promise<void>>;

/** Holds a service to the contract. */
export function describeService<Handle extends object>(
  name: string,
  subject: Subject<Handle>,
): void {
  describe(`the contract of ${name}`, () => {
    for (const [title, rule] of Object.entries(RULES)) it(title, () => rule(subject));
  });
}
