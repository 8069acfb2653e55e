import { expect } from 'chai';
import type { PropertyValues } from 'lit';
import { ProblemEvent, StatusChangeEvent } from '../../src/api/events.ts';
import type { JoinOptions } from '../../src/api/options.ts';
import { Tabring } from '../../src/api/tabring.ts';
import {
  RingView,
  TabRing,
  type RingErrorEvent,
  type RingReadyEvent,
} from '../../src/elements/index.ts';
import { TabringError } from '../../src/core/kernel/errors.ts';
import { expectCode, tabringErrorOf } from '../support/errors.ts';
import { sleep } from '../support/promises.ts';
import { Stubs } from '../support/stubs.ts';
import { FakeRing } from './fake-ring.ts';
import { all, frames, one, Playground, textOf, until, update } from './helpers.ts';

/** Stands in for `Tabring.join`: remembers what it was asked, and answers when the test says so. */
class Joins {
  readonly asked: JoinOptions[] = [];
  readonly rings: FakeRing[] = [];
  failure: unknown;
  #gate: Promise<void> = Promise.resolve();

  /** Holds all answers back until the result is called. */
  hold(): () => void {
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#gate = promise;
    return resolve;
  }

  readonly join = async (options: JoinOptions): Promise<Tabring> => {
    this.asked.push(options);
    await this.#gate;
    if (this.failure !== undefined) throw this.failure;
    const ring = new FakeRing();
    this.rings.push(ring);
    return ring.asTabring;
  };
}

describe('<tab-ring>', () => {
  const page = new Playground();
  let joins: Joins;

  beforeEach(() => {
    joins = new Joins();
  });

  function make(attributes: Record<string, string> = { network: 'demo' }): TabRing {
    const element = document.createElement('tab-ring');
    element.joinRing = joins.join;
    for (const [name, value] of Object.entries(attributes)) element.setAttribute(name, value);
    return element;
  }

  async function joined(attributes?: Record<string, string>): Promise<TabRing> {
    const element = page.add(make(attributes));
    await element.ready;
    return element;
  }

  it('joins with what its attributes say', async () => {
    await joined({
      network: 'demo',
      signaling: 'http://localhost:9000',
      'replication-degree': '5',
      store: 'memory',
      'ice-servers': '[{"urls":"stun:localhost"}]',
      'local-links': 'never',
      'ring-role': 'member',
      label: 'Kitchen',
      'on-majority-loss': 'continue',
      'continue-after-ms': '5000',
      secret: 'open sesame',
      vault: '',
      'may-found': 'false',
      'may-continue': 'true',
      version: '2',
      'timeout-ms': '9000',
    });
    const {
      signal,
      onObstacle: _,
      onProgress: _progress,
      onMerge: _merge,
      onLineageConflict: _conflict,
      ...options
    } = joins.asked[0]!;
    expect(signal).to.be.instanceOf(AbortSignal);
    expect(options).to.deep.equal({
      network: 'demo',
      signaling: 'http://localhost:9000',
      replicationDegree: 5,
      store: 'memory',
      iceServers: [{ urls: 'stun:localhost' }],
      localLinks: 'never',
      role: 'member',
      label: 'Kitchen',
      onMajorityLoss: 'continue',
      continueAfterMs: 5_000,
      secret: 'open sesame',
      vault: true,
      mayFound: false,
      mayContinue: true,
      version: '2',
      timeoutMs: 9_000,
    });
  });

  it('leaves out what it was not given, so that defaults are those of the library', async () => {
    await page.add(make()).ready;
    expect(joins.asked[0]).to.have.all.keys(
      'network',
      'onLineageConflict',
      'onMerge',
      'onObstacle',
      'onProgress',
      'signal',
    );
  });

  it('takes an attribute that is taken away for one that was never there', async () => {
    const element = await joined({ network: 'demo', 'replication-degree': '5' });
    element.removeAttribute('replication-degree');
    await until(() => joins.asked.length === 2, 'joined anew');
    expect(joins.asked[1]).to.have.all.keys(
      'network',
      'onLineageConflict',
      'onMerge',
      'onObstacle',
      'onProgress',
      'signal',
    );
  });

  it('has its ring, and says so, once it has joined', async () => {
    const element = make();
    const heard: Event[] = [];
    page.box.addEventListener('ringready', event => heard.push(event));
    expect(element.ring).to.equal(undefined);
    page.add(element);
    const ring = await element.ready;
    expect(element.ring).to.equal(ring);
    expect(heard).to.have.length(1);
    expect((heard[0] as RingReadyEvent).ring).to.equal(ring);
  });

  it('gives the ring to elements inside it, also to those that come later', async () => {
    const element = make();
    const early = element.appendChild(new RingView());
    page.add(element);
    const ring = await element.ready;
    expect(early.ring).to.equal(ring);
    const late = element.appendChild(new RingView());
    expect(late.ring).to.equal(ring);
    page.add(late);
    expect(late.ring, 'outside again').to.equal(undefined);
  });

  it('neither leaves nor joins when it is moved within the page', async () => {
    const element = page.add(make());
    const view = element.appendChild(new RingView());
    const ring = await element.ready;
    page.add(document.createElement('section')).append(element);
    await frames();
    expect(joins.rings[0]!.calls).not.to.include('close');
    expect(joins.asked).to.have.length(1);
    expect(element.ring).to.equal(ring);
    expect(view.ring, 'still provided').to.equal(ring);
  });

  it('closes when it is removed, and joins again when it comes back', async () => {
    const element = page.add(make());
    const view = element.appendChild(new RingView());
    const first = await element.ready;
    element.remove();
    await until(() => joins.rings[0]!.calls.includes('close'), 'close');
    expect(element.ring).to.equal(undefined);
    expect(joins.rings[0]!.listenerCount, 'listeners left on').to.equal(0);
    page.add(element);
    await until(() => element.ring !== undefined, 'joined again');
    expect(element.ring).not.to.equal(first);
    expect(view.ring).to.equal(element.ring);
  });

  it('promises the next ring as soon as the last one is left or to be left', async () => {
    const element = page.add(make());
    const first = await element.ready;
    element.remove();
    await until(() => joins.rings[0]!.calls.includes('close'), 'close');
    page.add(element);
    const second = await element.ready;
    expect(second).not.to.equal(first);
    expect(second).to.equal(element.ring);
    element.network = 'other';
    const third = await element.ready;
    expect(third).not.to.equal(second);
    expect(third).to.equal(element.ring);
  });

  it('passes its ring to an element with equal options that replaces it', async () => {
    const former = await joined();
    const { ring } = former;
    const next = make();
    page.add(next);
    former.remove();
    expect(await next.ready).to.equal(ring);
    expect(joins.asked).to.have.length(1);
  });

  it('is a peer of its own beside an element with equal options', async () => {
    const [first, second] = await Promise.all([joined(), joined()]);
    expect(first.ring).not.to.equal(second.ring);
  });

  it('keeps its ring for equal content, a new label and a first callback', async () => {
    const fresh = () => ({ iceServers: [{ urls: 'stun:localhost' }], secret: Uint8Array.of(1, 2) });
    const element = page.add(Object.assign(make(), fresh()));
    const ring = await element.ready;
    await update(element, { ...fresh(), label: 'Till', onLineageConflict: () => 'chosen' });
    expect(await element.ready).to.equal(ring);
    expect(joins.asked[0]!.onLineageConflict!('key', 1, 2)).to.equal('chosen');
    await update(element, { secret: Uint8Array.of(1, 3) });
    expect(await element.ready).not.to.equal(ring);
  });

  it('waits for late options without an error while it is deferred', async () => {
    const element = page.add(make({ defer: '' }));
    const view = element.appendChild(new RingView());
    const { ready } = element;
    await frames();
    await update(element, { network: 'demo' });
    await frames();
    expect(view.shadowRoot!.textContent).to.include('No ring').and.not.include('Joining');
    expect([joins.asked, all(element, '[role=alert]')]).to.deep.equal([[], []]);
    element.secret = 'late';
    element.removeAttribute('defer');
    expect(await ready).to.equal(element.ring);
    expect(joins.asked.map(({ secret }) => secret)).to.deep.equal(['late']);
  });

  it('calls a join off when it is removed meanwhile', async () => {
    joins.hold();
    const element = page.add(make());
    await element.updateComplete;
    await until(() => joins.asked.length === 1, 'asked');
    element.remove();
    await expectCode(element.ready, 'aborted');
    expect(joins.asked[0]!.signal!.aborted).to.equal(true);
  });

  it('closes a ring that arrives when nobody wants it any more', async () => {
    const open = joins.hold();
    const element = page.add(make());
    await until(() => joins.asked.length === 1, 'asked');
    element.remove();
    await tabringErrorOf(element.ready);
    open();
    await until(() => joins.rings[0]?.calls.includes('close') === true, 'close');
    expect(element.ring).to.equal(undefined);
  });

  it('closes the old ring and joins the new one when its attributes change', async () => {
    const element = await joined();
    element.network = 'other';
    await update(element, { signaling: 'http://localhost:9000' });
    const ring = await element.ready;
    expect(joins.rings[0]!.calls).to.include('close');
    expect(joins.asked.map(({ network }) => network)).to.deep.equal(['demo', 'other']);
    expect(element.ring).to.equal(ring);
  });

  it('changes the role without joining again', async () => {
    const element = page.add(make({ network: 'demo', 'ring-role': 'guest', label: 'Kitchen' }));
    const roles: string[] = [];
    Object.assign(await element.ready, { setRole: (role: string) => roles.push(role) });
    element.setAttribute('ring-role', 'member');
    await element.updateComplete;
    expect(joins.asked.map(({ role, label }) => [role, label])).to.deep.equal([
      ['guest', 'Kitchen'],
    ]);
    expect(roles).to.deep.equal(['member']);
  });

  it('keeps its promise over a change of attributes before it has joined', async () => {
    const open = joins.hold();
    const element = page.add(make());
    const { ready } = element;
    await until(() => joins.asked.length === 1, 'asked');
    element.network = 'other';
    await until(() => joins.asked.length === 2, 'asked again');
    open();
    const ring = await ready;
    expect(ring).to.equal(element.ring);
    await until(() => joins.rings.length === 2, 'both arrived');
    expect(joins.rings[0]!.calls, 'the ring nobody wants').to.include('close');
  });

  it('shows why it could not join, and tries again when told to', async () => {
    joins.failure = new TabringError('signaling-unreachable', 'No answer from http://localhost:1');
    const heard: RingErrorEvent[] = [];
    page.box.addEventListener('ringerror', event => heard.push(event));
    const element = page.add(make());
    const error = await tabringErrorOf(element.ready);
    await element.updateComplete;
    expect(error.code).to.equal('signaling-unreachable');
    expect(heard.map(event => event.error)).to.deep.equal([error]);
    const alert = one(element, '[role=alert]');
    expect(textOf(alert)).to.include('The signaling server does not answer');
    expect(textOf(alert)).to.include('No answer from http://localhost:1');

    joins.failure = undefined;
    one(element, 'button').click();
    await element.ready;
    await element.updateComplete;
    expect(all(element, '[role=alert]')).to.deep.equal([]);
    expect(element.ring).not.to.equal(undefined);
  });

  for (const code of ['secret-changed', 'vault-deleted'] as const) {
    it(`offers no other attempt after ${code}`, async () => {
      joins.failure = new TabringError(code, 'the message for developers');
      const element = page.add(make());
      await tabringErrorOf(element.ready);
      await element.updateComplete;
      expect(textOf(one(element, '[role=alert]'))).not.to.include('developers');
      expect(all(element, 'button')).to.have.length(0);
    });
  }

  it('repeats a join that may succeed later, and shows its error meanwhile', async () => {
    joins.failure = new TabringError('signaling-unreachable', 'No answer');
    const element = page.add(make());
    await tabringErrorOf(element.ready);
    joins.failure = undefined;
    const answer = joins.hold();
    await until(() => joins.asked.length === 2, 'a second attempt');
    expect(textOf(one(element, '[role=alert]'))).to.include('No answer');
    answer();
    await until(() => element.ring !== undefined, 'the ring');
    expect(await element.ready).to.equal(element.ring);
  });

  it('repeats no join that would fail again, and none after its removal', async () => {
    for (const code of ['invalid-argument', 'signaling-unreachable'] as const) {
      joins.failure = new TabringError(code, 'No');
      const element = page.add(make());
      await tabringErrorOf(element.ready);
      if (code === 'signaling-unreachable') element.remove();
      await frames();
      dispatchEvent(new Event('online'));
    }
    expect(joins.asked).to.have.length(2);
  });

  it('keeps the focus on its button when the next attempt fails too', async () => {
    joins.failure = new TabringError('signaling-unreachable', 'No answer');
    const element = page.add(make());
    await tabringErrorOf(element.ready);
    await element.updateComplete;
    one(element, 'button').focus();
    one(element, 'button').click();
    await tabringErrorOf(element.ready);
    await element.updateComplete;
    expect(element.shadowRoot!.activeElement).to.equal(one(element, 'button'));
  });

  it('joins again when a subclass says that a change needs it', async () => {
    class Relabelled extends TabRing {
      protected override hasNewOptions(changed: PropertyValues): boolean {
        return changed.has('label') || super.hasNewOptions(changed);
      }
    }
    customElements.define('relabelled-ring', Relabelled);
    const element = Object.assign(new Relabelled(), { network: 'demo', joinRing: make().joinRing });
    const first = await page.add(element).ready;
    element.label = 'Till';
    expect(await element.ready).not.to.equal(first);
  });

  it('says so when it has no network, and joins as soon as it has one', async () => {
    const element = page.add(make({}));
    const error = await tabringErrorOf(element.ready);
    await element.updateComplete;
    expect(error.code).to.equal('invalid-argument');
    expect(textOf(one(element, '[role=alert]'))).to.include('"network" attribute');
    expect(joins.asked).to.deep.equal([]);
    element.setAttribute('network', 'demo');
    await until(() => element.ring !== undefined, 'joined');
  });

  it('refuses ICE servers that are no JSON array', async () => {
    const element = page.add(make({ network: 'demo', 'ice-servers': 'stun:localhost' }));
    await expectCode(element.ready, 'invalid-argument');
    expect(joins.asked).to.deep.equal([]);
  });

  for (const [name, text, message] of [
    ['timeout-ms', '5s', '"timeout-ms" must be a number, got "5s"'],
    ['replication-degree', '', '"replication-degree" must be a number, got ""'],
    ['may-found', 'no', '"may-found" must be "true", "false" or "always", got "no"'],
    ['vault', 'yes', '"vault" must be "true" or "false", got "yes"'],
    ['vault', '', 'vault needs a secret'],
    ['ice-servers', '{}', '"ice-servers" must be a JSON array'],
    ['local-links', 'sometimes', 'localLinks'],
    ['on-majority-loss', 'panic', 'onMajorityLoss'],
    ['secret', '', 'secret'],
  ] as const) {
    it(`refuses ${name}="${text}", and says why`, async () => {
      const element = document.createElement('tab-ring');
      element.setAttribute('network', 'refused');
      element.setAttribute(name, text);
      await expectCode(page.add(element).ready, 'invalid-argument');
      await element.updateComplete;
      expect(textOf(one(element, '[role=alert]'))).to.include(message);
    });
  }

  it('calls its latest callbacks, and does not join again for them or for an equal config', async () => {
    const heard: string[] = [];
    const settings = (name: string) => ({
      onObstacle: () => void heard.push(`${name} obstacle`),
      onLineageConflict: () => void heard.push(`${name} conflict`),
      config: { degree: 3 },
    });
    joins.hold();
    const element = page.add(Object.assign(make(), settings('old')));
    await until(() => joins.asked.length === 1, 'asked');
    Object.assign(element, settings('new'));
    await frames();
    expect(joins.asked).to.have.length(1);
    const { onObstacle, onLineageConflict, config } = joins.asked[0]!;
    onObstacle!(new TabringError('other-release', 'another release'));
    Reflect.apply(onLineageConflict!, undefined, []);
    expect(heard).to.deep.equal(['new obstacle', 'new conflict']);
    expect(config).to.deep.equal({ degree: 3 });
  });

  it('shows in <ring-status> how much of the vault its join has loaded', async () => {
    const open = joins.hold();
    const element = make();
    const status = element.appendChild(document.createElement('ring-status'));
    const shown = () => status.shadowRoot!.querySelector('progress')?.value;
    page.add(element);
    await until(() => joins.asked.length === 1, 'asked');
    joins.asked[0]!.onProgress!(0.25);
    await until(() => shown() === 0.25, 'a quarter');
    expect(textOf(one(status, '.status'))).to.include('Connecting');
    open();
    await until(() => shown() === undefined, 'no bar');
  });

  it('shows in <ring-status> for whom it waits, before and after its join', async () => {
    const open = joins.hold();
    const element = make();
    const status = element.appendChild(document.createElement('ring-status'));
    const shows = (text: string) =>
      until(() => textOf(one(status, '[part=status]')).includes(text), text);
    page.add(element);
    await until(() => joins.asked.length === 1, 'asked');
    await shows('Connecting');
    const away = new TabringError('data-away', 'for developers', {
      away: { keeperCount: 2, isCrowd: false, sinceMs: Date.UTC(2020, 5, 15) },
    });
    const whoAndWhen = /2 browsers have the data\. Last online: Jun 1\d, 2020/;
    const stubs = new Stubs();
    const warnings: unknown[] = [];
    stubs.replace(console, 'warn', (text: unknown) => void warnings.push(text));
    joins.asked[0]!.onObstacle!(away);
    stubs.restore();
    expect(warnings).to.deep.equal(['tabring: for developers']);
    await shows('Waiting for the device that keeps the data');
    expect(textOf(one(element, '[part=error]')))
      .to.match(whoAndWhen)
      .and.not.include('developers');
    expect(all(status, '[part=waiting]'), 'a second message').to.deep.equal([]);
    open();
    const ring = await element.ready;
    await shows('Connected');
    ring.dispatchEvent(new ProblemEvent(away));
    await shows('Waiting for the device that keeps the data');
    expect(textOf(one(status, '[part=waiting]'))).to.match(whoAndWhen);
    ring.dispatchEvent(new StatusChangeEvent(ring.status));
    await shows('Connected');
  });

  it('does not open the open network for a secret that is undefined', async () => {
    const element = page.add(
      Object.assign(make(), {
        joinRing: (options: JoinOptions) => Tabring.join(options),
        secret: undefined,
      }),
    );
    await until(() => all(element, '[role=alert]').length === 1, 'the error is shown');
    expect(textOf(one(element, '[role=alert]'))).to.include('secret is undefined');
  });

  it('lets nobody hear of a rejection who did not ask', async () => {
    const strays: PromiseRejectionEvent[] = [];
    const onStray = (event: PromiseRejectionEvent): void => void strays.push(event);
    addEventListener('unhandledrejection', onStray);
    joins.failure = new TabringError('timeout', 'too slow');
    const element = page.add(make());
    await until(() => all(element, '[role=alert]').length === 1, 'the error is shown');
    await sleep(50); // Strays are told of a task later.
    removeEventListener('unhandledrejection', onStray);
    expect(strays).to.deep.equal([]);
  });

  it('shows that another tab took over', async () => {
    const element = await joined();
    const ring = joins.rings[0]!;
    ring.problem(new TabringError('superseded', 'This store is in use elsewhere now.'));
    ring.change({ ...ring.state, status: 'left' });
    await element.updateComplete;
    expect(element.ring).to.equal(undefined);
    expect(textOf(one(element, '[role=alert]'))).to.include('Another tab took over');
    expect(ring.listenerCount).to.equal(0);
  });

  it('does not blame an older problem when the page itself leaves', async () => {
    const element = await joined();
    joins.rings[0]!.problem(new TabringError('signaling-unreachable', 'no answer'));
    await frames();
    joins.rings[0]!.change({ ...joins.rings[0]!.state, status: 'left' });
    await frames();
    expect(all(element, '[role=alert]')).to.deep.equal([]);
  });

  it('stays out when the page itself has left the ring', async () => {
    const element = await joined();
    joins.rings[0]!.change({ ...joins.rings[0]!.state, status: 'left' });
    await frames();
    expect(element.ring).to.equal(undefined);
    expect(joins.asked).to.have.length(1);
    expect(all(element, '[role=alert]')).to.deep.equal([]);
  });
});
