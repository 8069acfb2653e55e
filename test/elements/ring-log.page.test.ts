import { expect } from 'chai';
import { RingLog, RingStatusElement } from '../../src/elements/index.ts';
import { TraceEvent, type TraceData } from '../../src/api/events.ts';
import { TabringError } from '../../src/core/kernel/errors.ts';
import { FakeRing } from './fake-ring.ts';
import { randomRing } from './fixtures.ts';
import { all, frames, one, Playground, textOf, until, update } from './helpers.ts';

describe('<ring-log>', () => {
  const page = new Playground(600);
  let ring: FakeRing;
  let log: RingLog;

  beforeEach(async () => {
    ring = new FakeRing();
    log = await page.show(new RingLog(), { ring: ring.asTabring });
  });

  const texts = (): string[] => all(log, '.text').map(textOf);

  it('lists the trace, changes of status and problems, in order', async () => {
    ring.trace('Successor is 7f3a');
    ring.change({ ...ring.state, status: 'isolated' });
    ring.problem(new TabringError('store-full', 'No room'));
    await until(() => texts().length === 4, 'four lines');
    expect(texts().slice(1)).to.deep.equal([
      'Successor is 7f3a',
      'isolated',
      'store-full: No room',
    ]);
  });

  it('draws no line while it is folded away, and all when it is opened', async () => {
    const details = page.add(document.createElement('details'));
    details.append(log);
    await frames();
    const before = texts();
    ring.trace('Successor is 7f3a');
    await frames();
    expect(texts()).to.deep.equal(before);
    details.open = true;
    await until(() => texts().includes('Successor is 7f3a'), 'the line');
  });

  it('marks what brings peers together, and what parts them, by the data of the trace', async () => {
    const peer = ring.id;
    const told: [TraceData | undefined, string][] = [
      [{ type: 'link.up', peer }, 'gain'],
      [{ type: 'detector.suspect', peer, isCertain: false }, 'loss'],
      [{ type: 'ring.mergeStarted', with: ring.state.self! }, 'merge'],
      [{ type: 'replica.waiting', cellCount: 1 }, ''],
      [undefined, ''],
    ];
    for (const [data] of told) {
      const entry = { atMs: 0, topic: 'ring', text: 'x', ...(data && { data }) } as const;
      ring.dispatchEvent(new TraceEvent(entry));
    }
    await until(() => texts().length === 6, 'six lines');
    const marks = all(log, 'li').map(line => line.className.split(' ')[1]);
    expect(marks.slice(1)).to.deep.equal(told.map(([, mark]) => mark));
    const sign = (index: number): string =>
      getComputedStyle(all(log, '.text')[index]!, '::before').content;
    expect([1, 2, 3].map(index => sign(index)[1])).to.deep.equal(['+', '\u2212', '=']);
  });

  it('keeps a bounded number of lines, the newest', async () => {
    log.linesMax = 20;
    for (let i = 0; i < 100; i++) ring.trace(`line ${i}`);
    await until(() => texts().at(-1) === 'line 99', 'the last line');
    expect(texts()).to.have.length(20);
  });

  it('listens to another source, with times of its clock and its topics alone', async () => {
    const source = new FakeRing();
    log.source = { on: (type, listener) => source.on(type, listener) };
    await update(log, { elapsed: true, topics: ['ring', 'detector'] });
    expect(all(log, '.filter').map(textOf)).to.deep.equal(['ring', 'detector']);
    log.clear();
    source.trace('two rings', 'ring', 12_345);
    await until(() => texts().length === 1, 'the line');
    expect(textOf(one(log, 'time'))).to.equal('12.35 s');
    await update(log, { source: undefined });
    expect(source.listenerCount).to.equal(0);
  });

  it('hides and shows topics', async () => {
    ring.trace('about a link', 'link');
    ring.trace('about the ring', 'ring');
    await until(() => texts().length === 3, 'the lines');
    const filter = all(log, '.filter').find(button => textOf(button) === 'link')!;
    filter.click();
    await log.updateComplete;
    expect(texts()).to.include('about the ring');
    expect(texts()).not.to.include('about a link');
    expect(filter.getAttribute('aria-pressed')).to.equal('false');
    filter.click();
    await log.updateComplete;
    expect(texts()).to.include('about a link');
  });

  it('stands still while it is paused, and catches up afterwards', async () => {
    const before = texts();
    one(log, '.pause').click();
    ring.trace('meanwhile');
    await until(() => textOf(one(log, '.pause')) === 'Resume (1 new)', 'the count');
    expect(texts()).to.deep.equal(before);
    one(log, '.pause').click();
    await log.updateComplete;
    expect(texts()).to.include('meanwhile');
  });

  it('follows the newest line until the reader scrolls away', async () => {
    for (let i = 0; i < 60; i++) ring.trace(`line ${i}`);
    await until(() => texts().at(-1) === 'line 59', 'the lines');
    const list = one(log, '.lines');
    const rest = (): number => list.scrollHeight - list.scrollTop - list.clientHeight;
    expect(rest()).to.be.below(2);
    list.scrollTop = 0;
    list.dispatchEvent(new Event('scroll'));
    ring.trace('unseen');
    await until(() => texts().at(-1) === 'unseen', 'another line');
    expect(list.scrollTop).to.equal(0);
  });

  it('treats what it is told as text, and stops listening when it is removed', async () => {
    ring.trace('<img src=x onerror=alert(1)>');
    await until(() => texts().includes('<img src=x onerror=alert(1)>'), 'the line');
    expect(all(log, 'img')).to.have.length(0);
    log.remove();
    await Promise.resolve(); // A move within the page would be over by now.
    expect(ring.listenerCount).to.equal(0);
  });
});

describe('<ring-status>', () => {
  const page = new Playground(300);
  const statusOf = (ring: FakeRing) => page.show(new RingStatusElement(), { ring: ring.asTabring });

  it('names the peers that keys wait for as text, as long as they do', async () => {
    const ring = new FakeRing(randomRing(1));
    const element = await statusOf(ring);
    expect(all(element, '[part=waiting]')).to.have.length(0);
    const peers = [{ id: ring.id, label: '<b>Ann</b>', sinceMs: 0 }];
    ring.missing = { reason: 'no-copy', peers, canContinue: false };
    ring.change(ring.state);
    await element.updateComplete;
    expect(textOf(one(element, '[part=waiting]'))).to.include('<b>Ann</b> missing since');
    expect(all(element, 'b, [part=continue]')).to.have.length(0);
    ring.missing = null;
    ring.change(ring.state);
    await element.updateComplete;
    expect(all(element, '[part=waiting]')).to.have.length(0);
  });

  it('says whether the page continues by itself', async () => {
    const ring = new FakeRing(randomRing(1));
    const said = async () => textOf(one(await statusOf(ring), '[part=waiting]'));
    const peers = [{ id: ring.id, label: 'Ann', sinceMs: 0 }];
    ring.missing = { reason: 'majority', peers, canContinue: true };
    expect(await said()).not.to.include('this page continues');
    ring.missing = { ...ring.missing, willContinue: true };
    expect(await said()).to.include('this page continues');
  });

  it('asks for a reload when the tab has left', async () => {
    const ring = new FakeRing(randomRing(1));
    const said = async () =>
      all(await statusOf(ring), '[part=caveat]')
        .map(textOf)
        .join();
    expect(await said()).not.to.include('Reload');
    ring.change({ ...ring.state, status: 'left' });
    expect(await said()).to.include('Reload');
  });

  it('says which missing browsers were seen for less than a minute', async () => {
    const ring = new FakeRing(randomRing(1));
    const peer = { id: ring.id, sinceMs: 0 };
    const peers = [
      { ...peer, label: 'Ann', presentMs: 60_000 },
      { ...peer, label: 'Bob' },
      { ...peer, label: 'Cem', presentMs: 59_999 },
      { ...peer, label: null, presentMs: 0 },
    ];
    ring.missing = { reason: 'majority', peers, canContinue: true };
    const lines = all(await statusOf(ring), 'li').map(textOf);
    const hints = lines.map(line => /less than a minute.*private window/.test(line));
    expect(hints).to.deep.equal([false, false, true, true]);
    expect(lines[3]).to.include('Unnamed browser');
  });

  for (const reason of ['majority', 'merge', 'no-copy'] as const) {
    it(`tells a visitor the age of the data and what each button does (${reason})`, async () => {
      const ring = new FakeRing(randomRing(1));
      const peers = [{ id: ring.id, label: 'Ann', sinceMs: 0 }];
      const copy = { ageMs: Date.now() - new Date(2020, 5, 15).getTime(), lackingShare: 0.25 };
      ring.missing = { reason, peers, canContinue: true, copy };
      const element = await statusOf(ring);
      const descriptionOf = (part: string): string => {
        const ids = one(element, `[part=${part}]`).getAttribute('aria-describedby')!.split(' ');
        return ids.map(id => textOf(one(element, `#${id}`))).join(' ');
      };
      expect(descriptionOf('continue')).to.match(
        /25% of the data.*is from.*2020.*both values are kept.*read-only/,
      );
      expect(descriptionOf('continue-for-good')).to.match(
        /at once.*still combined.*value stays.*listed/,
      );
      ring.lineage = { id: '2/continuer', isContinuation: true };
      ring.problem(new TabringError('no-majority', 'this tab continues without Ann'));
      ring.dispatchEvent(new Event('lineagechange'));
      await element.updateComplete;
      const texts = all(element, '.status, .waiting, .problem').map(textOf);
      expect(texts).to.have.length(3);
      expect(texts.join(' ')).not.to.match(/\b(tab|peer|replica|network|ring|backup)s?\b/i);
    });
  }

  it('says how the peer stands, what it lacks, and what goes wrong until that is put away', async () => {
    const state = randomRing(1);
    const ring = new FakeRing({ ...state, platform: { storage: 'memory', hasWebLocks: false } });
    const element = await statusOf(ring);
    expect(textOf(one(element, '[role=status]'))).to.equal('Nobody else is here');
    expect(all(element, '.caveat p').map(textOf)).to.deep.equal([
      'The browser restricts this page, as in Lockdown Mode, so this tab keeps data in memory only: data that no other tab holds is lost when it closes.',
      'Without Web Locks, closed tabs take longer to detect.',
    ]);
    ring.change({ ...ring.state, status: 'joined' });
    await element.updateComplete;
    expect(textOf(one(element, '[role=status]'))).to.equal('Connected');
    ring.problem(new TabringError('signaling-unreachable', 'no answer'));
    ring.problem(new TabringError('signaling-unreachable', 'still no answer'));
    await element.updateComplete;
    expect(textOf(one(element, '[role=alert]'))).to.include('still no answer');
    one(element, '.problem button').click();
    await element.updateComplete;
    expect(all(element, '[role=alert]')).to.have.length(0);
  });

  it('only says to reload while the browser has ended its storage, and nothing once that works again', async () => {
    const ring = new FakeRing(randomRing(1));
    const element = await statusOf(ring);
    ring.problem(new TabringError('signaling-unreachable', 'the socket has closed'));
    ring.change({ ...ring.state, status: 'isolated' });
    ring.problem(new TabringError('store-failed', 'Connection to Indexed Database server lost'));
    await element.updateComplete;
    const notices = all(element, '.problem').map(textOf);
    expect(notices).to.have.length(1);
    expect(notices[0]).to.include('Reload the page');

    ring.change({ ...ring.state, status: 'joined' });
    await element.updateComplete;
    expect(all(element, '.problem').map(textOf).join()).not.to.include('Storage');
  });

  it('stops blaming the server when the vault runs again', async () => {
    const ring = new FakeRing(randomRing(1));
    const element = await statusOf(ring);
    ring.problem(new TabringError('signaling-unreachable', 'the socket has closed'));
    const vault = { status: 'running', peer: null, runner: null, cause: null } as const;
    ring.change({ ...ring.state, status: 'joined', vault });
    await element.updateComplete;
    expect(all(element, '.problem')).to.have.length(0);
  });

  it('says that an offline page goes on, and drops a failure to join when the tab has joined', async () => {
    const ring = Object.assign(new FakeRing(randomRing(1)), { isOfflineEnabled: true });
    const peers = [{ id: ring.id, label: 'Ann', sinceMs: 0 }];
    ring.missing = { reason: 'majority', peers, canContinue: true };
    const element = await statusOf(ring);
    ring.change({ ...ring.state, status: 'isolated' });
    ring.problem(new TabringError('unreachable', 'no answer'));
    ring.problem(new TabringError('store-lost', 'cleared'));
    await element.updateComplete;
    expect(textOf(one(element, '.waiting > details'))).to.include('stored in this browser');
    expect(all(element, 'details:not([open]) [part=continue]')).to.have.length(1);
    expect(all(element, '.problem')).to.have.length(2);
    one(element, '.waiting > details > summary').focus();
    ring.missing = null;
    ring.change({ ...ring.state, status: 'joined' });
    await element.updateComplete;
    expect(all(element, '.problem small').map(textOf)).to.deep.equal(['cleared']);
    expect(element.shadowRoot!.activeElement).to.equal(one(element, '.status'));
  });

  it('says what a continuation pauses, until the user continues for good', async () => {
    const calls: unknown[] = [];
    const ring = Object.assign(new FakeRing(randomRing(1)), {
      lineage: { id: '2/continuer', isContinuation: true },
      async continueWithout(options: unknown) {
        calls.push(options);
        ring.lineage = { id: '0/continuer', isContinuation: false };
      },
    });
    const element = await statusOf(ring);
    expect(textOf(one(element, '[part=continuation]'))).to.include('queued jobs wait');
    for (const summary of all(element, 'summary')) summary.click();
    const button = one(element, '[part=continue-for-good]');
    button.focus();
    button.click();
    await until(() => all(element, '[part=continuation]').length === 0, 'the end');
    expect(calls).to.deep.equal([{ forGood: true }]);
    expect(element.shadowRoot!.activeElement).to.equal(one(element, '.status'));
  });

  it('removes that message when the continuation has merged', async () => {
    const ring = new FakeRing(randomRing(1));
    ring.lineage = { id: '2/continuer', isContinuation: true };
    const element = await statusOf(ring);
    expect(all(element, '[part=continuation]')).to.have.length(1);
    ring.lineage = { id: '1/founder', isContinuation: false };
    ring.dispatchEvent(new Event('lineagechange'));
    await until(() => all(element, '[part=continuation]').length === 0, 'the end');
  });

  it('tells of a full disk until there is room', async () => {
    const ring = new FakeRing();
    const element = await statusOf(ring);
    const { store } = ring.state;
    ring.change({ ...ring.state, store: { ...store, isFull: true } });
    ring.problem(new TabringError('store-full', 'no room'));
    ring.change({ ...ring.state, fingers: [] });
    await element.updateComplete;
    expect(all(element, '[role=alert]')).to.have.length(1);
    ring.change({ ...ring.state, store: { ...store, isFull: false } });
    await element.updateComplete;
    expect(all(element, '[role=alert]')).to.have.length(0);
  });
});
