import { expect } from 'chai';
import { Page } from '../../demo/simulation/page.ts';
import { World } from '../../demo/simulation/world.ts';
import { RingLog, RingTransaction, RingView } from '../../src/elements/index.ts';
import type { RingOverviewElement } from '../../src/elements/simulation.ts';
import { all, one, Playground, press, textOf, until } from './helpers.ts';

/** Until sixty peers that join one after the other are a ring, and it is quiet. */
const GROWN_MS = 8_000;
/** Until everybody has found out about a cut, and given up those on the other side. */
const SPLIT_MS = 30_000;
/** Lost peers are asked for with pauses that grow: until one of them answers, and the rings are one. */
const MERGE_MS = 60_000;

describe('the page of the simulation, with time in our hands', () => {
  const place = new Playground(900);
  let page: Page;

  const find = <T extends Element>(id: string, type: new () => T): T => {
    const element = document.getElementById(id);
    if (!(element instanceof type)) throw new Error(`the page has no ${id}`);
    return element;
  };
  const figure = (name: string): string => textOf(find(`figure-${name}`, HTMLElement));
  const expectFigures = (wanted: Record<string, string>): void => {
    const shown = Object.keys(wanted).map(name => [name, figure(name)]);
    expect(Object.fromEntries(shown)).to.deep.equal(wanted);
  };
  /** Heals the network, and runs until the rings have merged and are quiet, or the time is over. */
  const heal = (withinMs: number): void => {
    button('heal').click();
    const isWhole = () => ['rings', 'branches', 'suspicions'].map(figure).join() === '1,0,0';
    for (let ms = 0; ms < withinMs && !isWhole(); ms += 5_000) page.advance(5_000);
  };
  const button = (id: string): HTMLButtonElement => find(id, HTMLButtonElement);
  const log = async (): Promise<string[]> => {
    const element = find('log', RingLog);
    element.requestUpdate();
    await element.updateComplete;
    return all(element, '.text').map(textOf);
  };

  /** The page's own markup, without the script that would start it. */
  beforeEach(async () => {
    const response = await fetch('/demo/simulation/index.html');
    const markup = new DOMParser().parseFromString(await response.text(), 'text/html');
    place.add(document.adoptNode(markup.querySelector('.page')!));
    find('peer-count', HTMLInputElement).value = '60';
    find('seed', HTMLInputElement).value = '7';
    page = new Page(find, {
      view: find('ring', RingView),
      log: find('log', RingLog),
      commits: find('commits', RingTransaction),
    });
    page.advance(GROWN_MS);
  });

  it('grows one ring of as many peers as were asked for', () => {
    expectFigures({ peers: '60', rings: '1', branches: '0', suspicions: '0' });
    expectFigures({ time: '8.0 s', merge: '–' });
    expect(Number(figure('messages'))).to.be.within(1, 500);
  });

  it('becomes two rings when it is cut, and one again when it is healed', async () => {
    expect(button('heal').disabled).to.equal(true);
    button('cut-2').click();
    expect(button('heal').disabled).to.equal(false);
    page.advance(SPLIT_MS);
    expectFigures({ rings: '2', peers: '60' });
    const [succeeded, all] = calls();
    expect(succeeded, 'the chart counts the calls without a majority').to.be.below(all!);
    expect(document.querySelector<SVGPathElement>('#calls .failed')!.getBBox().height).to.be.above(
      0,
    );
    heal(MERGE_MS);
    expectFigures({ rings: '1', branches: '0', suspicions: '0' });
    expect(figure('merge')).to.match(/^\d+\.\d\d s$/);
    const lines = await log();
    const story = ['the network is cut into 30 + 30', '2 rings', 'the network is healed'];
    expect(lines).to.include.members(story);
    expect(lines.some(line => /another ring: they merge/.test(line))).to.equal(true);
    expect(lines.join('\n')).to.match(/one ring again, .* after the merge began/);
  });

  it('becomes three rings when it is cut into three, and one again', () => {
    // This test is about the rings, and calls without a majority would triple its cost. The one above has them.
    page.world.crowd.start = () => {};
    button('cut-3').click();
    page.advance(SPLIT_MS);
    expect(figure('rings')).to.equal('3');
    heal(2 * MERGE_MS);
    expect(figure('rings')).to.equal('1');
  });

  it('closes behind those that crash, and takes a crowd in', () => {
    button('crash-many').click();
    expect(figure('peers')).to.equal('54');
    button('add').click();
    page.advance(SPLIT_MS);
    expectFigures({ peers: '104', rings: '1', branches: '0' });
  });

  const calls = (): number[] => textOf(find('calls-text', HTMLElement)).match(/\d+/g)!.map(Number);

  it('keeps its calls succeeding while people come and go', () => {
    const turnover = find('turnover', HTMLInputElement);
    // At the slider's end, this run takes three owners of one slot within 1.2 s, which six replicas do not outlast.
    turnover.value = '30';
    turnover.dispatchEvent(new Event('input'));
    page.advance(30_000);

    const [succeeded, all, departureCount] = calls();
    expect(departureCount).to.be.within(10, 20);
    expect(all).to.be.above(150);
    expect(succeeded).to.equal(all);
    expect(page.world.simulation.hosts.size).to.equal(60 + departureCount!);

    turnover.value = '0';
    turnover.dispatchEvent(new Event('input'));
    page.advance(5_000);
    expect(calls()[2]).to.equal(departureCount);
    expectFigures({ peers: '60', rings: '1' });
  });

  it('takes false suspicions back', async () => {
    button('suspect').click();
    let most = 0;
    for (let i = 0; i < 50; i++) {
      page.advance(100);
      most = Math.max(most, Number(figure('suspicions')));
    }
    expect(most, 'suspicions').to.be.above(0);
    page.advance(SPLIT_MS);
    expectFigures({ suspicions: '0', rings: '1' });
    expect((await log()).some(line => /suspicions? cleared/.test(line))).to.equal(true);
  });

  it('takes frozen peers back when they wake', () => {
    button('freeze').click();
    page.advance(4_000);
    expect(Number(figure('suspicions'))).to.be.above(0);
    page.advance(SPLIT_MS);
    expectFigures({ peers: '60', rings: '1' });
  });

  it('crashes the peer that is chosen, and says which that is', async () => {
    const view = find('ring', RingView);
    await until(() => all(view, 'ring-overview').length === 1, 'the picture');
    const overview = one<RingOverviewElement>(view, 'ring-overview');
    await overview.updateComplete;
    const stage = one(overview, '.stage');
    stage.focus();
    press(stage, 'Enter');
    await overview.updateComplete;
    const name = /^Peer (\d+)/.exec(textOf(one(overview, '.details')))![1]!;
    expect(textOf(button('crash-one'))).to.equal(`Crash peer ${name}`);
    button('crash-one').click();
    expect(figure('peers')).to.equal('59');
    expect(textOf(button('crash-one'))).to.equal('Crash one');
    expect(await log()).to.include(`peer ${name} crashes`);
  });

  it('draws a transaction over several keys, and tells how it ended', async () => {
    button('transact').click();
    page.advance(2_000);
    const commits = find('commits', RingTransaction);
    await until(() => all(commits, '.outcome').length === 1, 'the commit');
    expect(textOf(one(commits, '.outcome'))).to.match(/^Committed in \d+ ms$/);
    const keys = all(commits, '.items bdi').map(textOf);
    expect(keys.length).to.be.within(2, 3);
    const lines = await log();
    expect(lines.some(line => /^peer \d+ writes .* in one transaction$/.test(line))).to.equal(true);
    expect(lines.some(line => /^peer \d+: committed$/.test(line))).to.equal(true);
  });

  it('starts over with the seed and the number of the form', async () => {
    const ids = (): string => page.world.simulation.traceHash;
    const first = ids();
    button('reset').click();
    expect(figure('peers')).to.equal('0');
    expect(await log()).to.deep.equal([]);
    page.advance(GROWN_MS);
    expect(ids(), 'the same seed, the same run').to.equal(first);
    find('seed', HTMLInputElement).value = '7';
    find('peer-count', HTMLInputElement).value = '50';
    button('reset').click();
    page.advance(GROWN_MS);
    expect(ids()).to.not.equal(first);
    expect(figure('peers')).to.equal('50');
  });

  it('steps while it is paused', () => {
    expect(button('step').disabled).to.equal(true);
    button('play').click();
    expect(textOf(button('play'))).to.equal('Play');
    button('step').click();
    expect(figure('time')).to.equal('8.1 s');
    button('play').click();
    expect(button('step').disabled).to.equal(true);
  });

  it('has nothing to crash or cut when everybody is gone', () => {
    for (const host of page.world.simulation.livePeers) page.world.crashOne(host.id);
    page.showFigures();
    expectFigures({ peers: '0', rings: '0' });
    for (const id of ['crash-one', 'crash-many', 'cut-2', 'freeze']) {
      expect(button(id).disabled, id).to.equal(true);
    }
    button('add').click();
    page.advance(GROWN_MS);
    expectFigures({ peers: '50', rings: '1' });
  });
});

describe('the world of the simulation', () => {
  it('repeats itself, event for event, with what is done to it', () => {
    const run = (): string => {
      const world = new World({ seed: 7, peerCount: 30 });
      world.run(3_000);
      world.cut(2);
      world.run(5_000);
      world.crashMany();
      world.heal();
      world.run(3_000);
      return world.simulation.traceHash;
    };
    expect(run()).to.equal(run());
  });
});
