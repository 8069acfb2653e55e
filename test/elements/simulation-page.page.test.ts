import { expect } from 'chai';
import { Page } from '../../demo/simulation/page.ts';
import { World } from '../../demo/simulation/world.ts';
import { RingLog, RingTransaction, RingView } from '../../src/elements/index.ts';
import type { RingOverviewElement } from '../../src/elements/simulation.ts';
import { isLong, long } from '../support/scale.ts';
import { all, one, Playground, press, textOf, until } from './helpers.ts';

const PEER_COUNT = 20;
/** Enough for most departures to leave most keys alone. */
const CROWD_COUNT = 50;
/** Until the peers that join one after the other are a ring, and it is quiet. */
const GROWN_MS = 8_000;
/** Until everybody has found out about a cut, and given up those on the other side. */
const SPLIT_MS = 30_000;
/** Lost peers are asked for with pauses that grow: until one of them answers, and the rings are one. */
const MERGE_MS = 60_000;
const CALL_TIMEOUT_MS = 10_000;
/** Until an owner is replaced. A crash must be noticed first. */
const GOODBYE_REPAIR_MS = 1_000;
const CRASH_REPAIR_MS = 3_000;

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
  /** Runs until there is one quiet ring, or the time is over. */
  const settle = (withinMs: number): void => {
    const isWhole = () => ['rings', 'branches', 'suspicions'].map(figure).join() === '1,0,0';
    for (let ms = 0; ms < withinMs && (ms === 0 || !isWhole()); ms += 5_000) page.advance(5_000);
  };
  const heal = (withinMs: number): void => {
    button('heal').click();
    settle(withinMs);
  };
  const startWith = (peerCount: number): void => {
    find('peer-count', HTMLInputElement).value = String(peerCount);
    button('reset').click();
    page.advance(GROWN_MS);
  };
  const setTurnover = (perMinute: string): void => {
    const turnover = find('turnover', HTMLInputElement);
    turnover.value = perMinute;
    turnover.dispatchEvent(new Event('input'));
  };
  /** The numbers of the sentence below the chart. */
  const calls = () => {
    const numbers = textOf(find('calls-text', HTMLElement)).match(/\d+/g)!.map(Number);
    const [all, succeeded, hung, failed, departures] = numbers;
    return { all, succeeded, hung, failed, departures };
  };
  const heightOf = (outcome: string): number =>
    document.querySelector<SVGPathElement>(`#calls .${outcome}`)!.getBBox().height;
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
    // The slider's rings are larger than these tests need.
    Object.assign(find('peer-count', HTMLInputElement), { min: '0', value: String(PEER_COUNT) });
    find('seed', HTMLInputElement).value = '7';
    page = new Page(find, {
      view: find('ring', RingView),
      log: find('log', RingLog),
      commits: find('commits', RingTransaction),
    });
    page.advance(GROWN_MS);
  });

  it('grows one ring of as many peers as were asked for', () => {
    expectFigures({ peers: '20', rings: '1', branches: '0', suspicions: '0' });
    expectFigures({ time: '8.0 s', merge: '–' });
    expect(Number(figure('messages'))).to.be.within(1, 500);
  });

  it('becomes two rings when it is cut, and one again when it is healed', async () => {
    expect(button('heal').disabled).to.equal(true);
    button('cut-2').click();
    expect(button('heal').disabled).to.equal(false);
    expect(calls()).to.include({ hung: 0, failed: 0 });

    page.advance(3_000);
    expect(calls().hung, 'calls that still wait for a majority').to.be.above(0);
    expect(heightOf('hung')).to.be.above(0);

    page.advance(SPLIT_MS - 3_000);
    expectFigures({ rings: '2', peers: '20' });
    expect(calls().failed, 'calls without a majority').to.be.above(0);
    expect(heightOf('failed')).to.be.above(0);

    heal(MERGE_MS);
    expectFigures({ rings: '1', branches: '0', suspicions: '0' });
    expect(figure('merge')).to.match(/^\d+\.\d\d s$/);
    const lines = await log();
    const story = ['the network is cut into 10 + 10', '2 rings', 'the network is healed'];
    expect(lines).to.include.members(story);
    expect(lines.some(line => /another ring: they merge/.test(line))).to.equal(true);
    expect(lines.join('\n')).to.match(/one ring again, .* after the merge began/);
  });

  long(it)('becomes three rings when it is cut into three, and one again', () => {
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
    expect(figure('peers')).to.equal('18');
    button('add').click();
    settle(SPLIT_MS);
    expectFigures({ peers: '68', rings: '1', branches: '0' });
  });

  it('fails a call only if three owners of its key have gone within one repair', () => {
    startWith(CROWD_COUNT);
    const { crowd, simulation } = page.world;
    const departures = new Map<number, { readonly atMs: number; readonly isCrash: boolean }>();
    page.world.on('trace', ({ entry: { atMs, text } }) => {
      const [, number, verb] = /^peer (\d+) (leaves|crashes), and peer \d+ comes$/.exec(text) ?? [];
      if (number) departures.set(Number(number), { atMs, isCrash: verb === 'crashes' });
    });

    setTurnover(find('turnover', HTMLInputElement).max);
    page.advance(20_000);
    setTurnover('0');
    page.advance(CALL_TIMEOUT_MS);

    expect(calls().all).to.be.above(150);
    expect(calls().departures).to.be.within(13, 27).and.equal(departures.size);
    expect(simulation.hosts.size).to.equal(CROWD_COUNT + departures.size);
    expectFigures({ peers: String(CROWD_COUNT), rings: '1' });

    // Who leaves is chance, and any change of the protocol draws anew. So the rule is tested, and not one run's luck.
    const keepers = simulation.livePeers.map(host => host.peer!.keeper!);
    const lostOwnersOf = (key: string) => {
      const slot = keepers[0]!.placement.slotOf(key);
      const views = keepers.flatMap(keeper => keeper.slot(slot)?.view ?? []);
      const newest = views.toSorted((a, b) => b.epoch - a.epoch)[0]!;
      return newest.owners.flatMap(id => departures.get(simulation.hosts.get(id)!.number) ?? []);
    };

    for (const { key, end } of crowd.calls) {
      const lost = lostOwnersOf(key).toSorted((a, b) => a.atMs - b.atMs);
      if (lost.length === 0) {
        expect(end?.hasSucceeded, key).to.not.equal(false);
        continue;
      }

      expect(lost.length, `lost owners of ${key}`).to.be.at.least(3);
      const repairMs = lost[0]!.isCrash ? CRASH_REPAIR_MS : GOODBYE_REPAIR_MS;
      expect(lost[2]!.atMs - lost[0]!.atMs, `time to repair ${key}`).to.be.below(repairMs);
    }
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
    expectFigures({ peers: '20', rings: '1' });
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
    expect(figure('peers')).to.equal('19');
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
    startWith(10);
    expect(ids()).to.not.equal(first);
    expect(figure('peers')).to.equal('10');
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
      const world = new World({ seed: 7, peerCount: isLong ? 30 : 10 });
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
