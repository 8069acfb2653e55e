import { expect } from 'chai';
import { RingTransaction } from '../../src/elements/index.ts';
import { tellCommit } from '../../src/elements/ring-transaction/commit-story.ts';
import { SimulatedRing } from '../../src/elements/simulation.ts';
import type { PeerId } from '../../src/core/kernel/machine.ts';
import { Simulation } from '../../src/simulation/index.ts';
import { sleep } from '../support/promises.ts';
import { restoredStubs } from '../support/stubs.ts';
import { commitOf } from './commit-fixtures.ts';
import { FakeRing } from './fake-ring.ts';
import { randomRefs, ringOf } from './fixtures.ts';
import { all, frames, one, Playground, press, textOf, until } from './helpers.ts';

const REFS = randomRefs(7, 3);

describe('the story of a commit', () => {
  it('has a phase for each kind of message, in order, and no message before its cause', () => {
    const phases = tellCommit(commitOf(REFS));
    expect(phases.map(({ name, beganMs, endedMs }) => [name, beganMs, endedMs])).to.deep.equal([
      ['prepare', 0, 10],
      ['vote', 10, 20],
      ['decision', 20, 30],
      ['acknowledged', 30, 40],
    ]);
  });

  it('counts the messages of each phase', () => {
    const counts = tellCommit(commitOf(REFS)).map(({ flights }) => flights.length);
    // Four participants, and a manager that is none itself.
    expect(counts).to.deep.equal([4, 4, 4, 4]);
  });

  it('tells that the home had to decide', () => {
    const trace = commitOf(REFS, { refuser: REFS[2]! });
    const steps = [...trace.steps, { type: 'propose', atMs: 20, peer: null } as const];
    const accepted = tellCommit({ ...trace, steps }).find(({ name }) => name === 'accepted');
    expect(accepted?.flights.map(({ to }) => to)).to.deep.equal(trace.replicatedManagers);
  });

  it('tells who voted against it', () => {
    const trace = commitOf(REFS, { outcome: 'aborted', refuser: REFS[2]! });
    const vote = tellCommit(trace)[1]!;
    expect(vote.text).to.contain('4 of 4 peers voted, 1 of them against');
    const refusals = vote.flights.filter(({ isRefusal }) => isRefusal);
    expect(new Set(refusals.map(({ from }) => from))).to.deep.equal(new Set([REFS[2]!.peer]));
  });

  it('makes do with a trace that has next to nothing', () => {
    const trace = { ...commitOf(REFS), steps: [], items: [], replicatedManagers: [] };
    for (const { beganMs, endedMs, flights } of tellCommit(trace)) {
      expect([beganMs, endedMs, flights.length]).to.deep.equal([0, 0, 0]);
    }
  });
});

describe('<ring-transaction>', () => {
  const page = new Playground(900);
  const stubs = restoredStubs();
  let ring: FakeRing;
  let view: RingTransaction;

  beforeEach(async () => {
    ring = new FakeRing(ringOf(REFS));
    view = await page.show(new RingTransaction(), { phaseMs: 20, ring: ring.asTabring });
  });

  /** Empty before there is a commit. */
  const shownPhase = (): string => all(view, '.phase.shown .title').map(textOf).join();
  const number = (): string => textOf(one(view, '.number'));
  const told = (): Promise<void> => until(() => shownPhase() === 'Acknowledged', 'the last phase');
  const keys = (): string[] => all(view, '.items bdi').map(textOf);
  const roles = (): Map<string | undefined, string> =>
    new Map(all(view, '.actor').map(actor => [actor.dataset['peer'], actor.classList.value]));

  it('says that there is nothing yet, then draws everybody in their roles', async () => {
    expect(textOf(one(view, '.stage'))).to.contain('No transaction yet');
    ring.commit(commitOf(REFS));
    await until(() => all(view, '.actor').length === 5, 'five peers with a part');
    expect(all(view, '.other')).to.have.length(2);
    expect(roles().get(REFS[0]!.peer)).to.contain('manager');
    expect(roles().get(REFS[1]!.peer)).to.contain('replicated');
    expect(roles().get(REFS[4]!.peer)).not.to.match(/manager|replicated/);
    expect(textOf(one(view, '.outcome'))).to.equal('Committed in 20 ms');
    expect(keys()).to.deep.equal(['account/Ada', 'account/Ben']);
  });

  it('names the roles only among the technical details', async () => {
    const labels = (): string[] => all(view, '.label').map(textOf);
    ring.commit(commitOf(REFS));
    await until(() => labels().includes('you'), 'the plain label');
    expect(textOf(one(view, '.stage'))).not.to.match(/TM|TP|home|manager/);

    one(view, 'summary').click();
    await until(() => labels().includes('youTM'), 'the role');
    expect(textOf(one(view, 'details'))).to.include('transaction manager');
  });

  it('does not draw a peer alive that has gone since the commit', async () => {
    const gone = (): unknown[] => all(view, '.actor.gone').map(actor => actor.dataset['peer']);
    ring.commit(commitOf(REFS));
    await told();
    expect(gone()).to.deep.equal([]);

    const [closed, left, bystander] = [REFS[1]!, REFS[2]!, REFS[6]!];
    const later = ringOf(REFS.filter(each => each !== left && each !== bystander));
    const members = later.members.map(member =>
      member.ref === closed ? { ...member, isAdopted: true as const } : member,
    );
    ring.change({ ...later, members });

    await until(() => gone().length > 0, 'the departures');
    expect(gone()).to.deep.equal([closed.peer, left.peer]);
    expect(all(view, '.label.gone')).to.have.length(2);
    expect(all(view, '.other')).to.have.length(1);
  });

  it('tells all phases one after the other, and stays at the end', async () => {
    // The test moves the clock: a busy machine would miss a short phase.
    const now = performance.now.bind(performance);
    let skippedMs = 0;
    stubs.replace(performance, 'now', () => now() + skippedMs);
    view.phaseMs = 60_000;
    await view.updateComplete;
    ring.commit(commitOf(REFS));
    for (const phase of ['Prepare', 'Vote', 'Decision', 'Acknowledged', 'Acknowledged']) {
      await until(() => shownPhase() === phase, phase);
      skippedMs += view.phaseMs;
    }
    await until(() => all(view, '.flight.acknowledged path.head').length === 4, 'all arrived');
  });

  it('is stepped through with the arrow keys, and says what is shown', async () => {
    ring.commit(commitOf(REFS));
    await told();
    one(view, '.phase.shown button').focus();
    press(one(view, '.phase.shown button'), 'Home');
    await until(() => shownPhase() === 'Prepare', 'the first phase');
    press(one(view, '.phase.shown button'), 'ArrowRight');
    await until(() => shownPhase() === 'Vote', 'the second phase');
    expect(textOf(one(view, '[role=status]'))).to.match(/^Vote: 4 of 4 peers voted/);
    expect(view.shadowRoot!.activeElement).to.equal(one(view, '.phase.shown button'));
    await until(() => all(view, '.flight.vote').length === 4, 'all votes');
    press(one(view, '.phase.shown button'), 'ArrowLeft');
    press(one(view, '.phase.shown button'), 'ArrowLeft');
    await until(() => shownPhase() === 'Prepare', 'not before the first phase');
  });

  it('shows the newest one, unless the reader has stepped back to another', async () => {
    for (const counter of [1, 2]) {
      ring.commit(commitOf(REFS, { counter, keys: [`key ${counter}`] }));
      await until(() => keys()[0] === `key ${counter}`, `key ${counter}`);
    }
    press(one(view, '.phase.shown button'), 'ArrowUp');
    await until(() => keys()[0] === 'key 1', 'the one before');
    ring.commit(commitOf(REFS, { counter: 3, keys: ['key 3'] }));
    await until(() => number() === '1 of 3', 'the third is counted');
    await sleep(20 * 10);
    await frames();
    expect(keys()).to.deep.equal(['key 1']);
    one(view, '.follow').click();
    await until(() => keys()[0] === 'key 3', 'the newest again');
  });

  it('takes news of a commit that it shows as the same commit', async () => {
    ring.commit(commitOf(REFS, { isSettled: false }));
    await told();
    expect(textOf(one(view, '.phase.shown .text'))).to.equal('0 have confirmed so far.');
    ring.commit(commitOf(REFS));
    await until(
      () => /All peers have confirmed/.test(textOf(one(view, '.phase.shown'))),
      'it is settled',
    );
    expect(number()).to.equal('1 of 1');
  });

  it('keeps a bounded number of commits', async () => {
    for (let counter = 1; counter <= 200; counter++) ring.commit(commitOf(REFS, { counter }));
    await until(() => all(view, '.number').length === 1, 'a commit');
    const before = one<HTMLButtonElement>(view, '.choice button:first-child');
    for (let i = 0; i < 60 && !before.disabled; i++) {
      before.click();
      await view.updateComplete;
    }
    expect(number()).to.equal('151 of 200');
  });

  it('holds a commit however many come after it', async () => {
    ring.commit(commitOf(REFS, { counter: 1, keys: ['the first'] }));
    await until(() => all(view, '.follow').length === 1, 'it is drawn');
    one(view, '.follow').click();
    for (let counter = 2; counter <= 100; counter++) ring.commit(commitOf(REFS, { counter }));
    await until(() => textOf(one(view, '.number')) === '1 of 100', 'the others are counted');
    expect(textOf(one(view, '.items'))).to.include('the first');
    const [before, after] = all<HTMLButtonElement>(view, '.choice button');
    expect([before!.disabled, after!.disabled]).to.deep.equal([true, false]);
    after!.click();
    await until(() => textOf(one(view, '.number')) === '51 of 100', 'the oldest that is known');
  });

  it('says how many have a part in it whose places are not known', async () => {
    const stranger = { ...REFS[1]!, peer: 'somebody who left' as PeerId };
    ring.commit(commitOf([REFS[0]!, stranger, ...REFS.slice(2)]));
    await until(() => all(view, '.actor').length === 4, 'four peers');
    expect(textOf(one(view, '.missing'))).to.match(/^1 more/);
  });

  it('listens only while it is in the document', async () => {
    view.remove();
    await Promise.resolve(); // A move within the page would be over by now.
    expect(ring.listenerCount).to.equal(0);
    ring.commit(commitOf(REFS));
    await page.show(view);
    expect(textOf(one(view, '.stage'))).to.contain('No transaction yet');
  });

  it('draws commits of a simulated ring, whoever manages them', async () => {
    const simulation = new Simulation({ seed: 1, hasCodec: false, degree: 3, slotCount: 4 });
    for (let i = 0; i < 6; i++) {
      simulation.addPeer();
      simulation.run(500);
    }
    view.source = new SimulatedRing(simulation);
    const items = ['a', 'b'].map(key => ({ key, base: null, value: new Uint8Array([1]) }));
    const manager = simulation.livePeers[4]!;
    const result = simulation.await(manager, { type: 'commit', items, attempt: 0 });
    expect(result.type).to.equal('committed');
    await until(() => all(view, '.actor').length > 0, 'a commit');
    expect(roles().get(manager.id)).to.contain('manager');
    expect(all(view, '.label .name').map(textOf)).to.include(String(manager.number));
    expect(keys()).to.deep.equal(['a', 'b']);
  });
});
