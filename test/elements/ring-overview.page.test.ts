import { expect } from 'chai';
import { RingView, type RingOverview, type RingSource } from '../../src/elements/index.ts';
import { RingOverviewElement, SimulatedRing } from '../../src/elements/simulation.ts';
import { CrowdLayout } from '../../src/elements/ring-overview/layout.ts';
import { pointAt } from '../../src/elements/ring-view/circle.ts';
import { Simulation } from '../../src/simulation/index.ts';
import { FakeRing } from './fake-ring.ts';
import { randomRing, ref } from './fixtures.ts';
import { all, frames, one, Playground, press, textOf, until, update } from './helpers.ts';
import { id, overviewOf, twoRings } from './overview-fixtures.ts';

/** A source that tells what it was given last. */
class FakeSource implements RingSource {
  #overview: RingOverview;
  readonly #listeners = new Set<() => void>();

  constructor(overview: RingOverview) {
    this.#overview = overview;
  }

  snapshot(): RingOverview {
    return this.#overview;
  }

  on(_type: 'ringchange', listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  get listenerCount(): number {
    return this.#listeners.size;
  }

  inspect(peer: string) {
    const found = this.#overview.peers.find(({ ref }) => ref.peer === peer);
    return found ? { ...randomRing(5), self: found.ref, passive: found.passive } : null;
  }

  change(overview: RingOverview): void {
    this.#overview = overview;
    for (const listener of this.#listeners) listener();
  }
}

describe('<ring-overview>', () => {
  const page = new Playground(1000);

  async function draw(overview: RingOverview) {
    const source = new FakeSource(overview);
    const view = await page.show(new RingOverviewElement(), { source });
    const isFitted = (): boolean => {
      const { width } = one(view, 'canvas').getBoundingClientRect();
      return width === Math.min(720, Math.floor(one(view, '.stage').getBoundingClientRect().width));
    };
    await until(isFitted, 'the drawing fits its stage');
    await frames();
    return { view, source, stage: one(view, '.stage') };
  }

  const centre = (view: RingOverviewElement): string => textOf(one(view, '.centre'));
  const option = (view: RingOverviewElement): string => textOf(one(view, '[role=option]'));

  function layoutOf(view: RingOverviewElement, overview: RingOverview) {
    const { width } = one(view, '.stage').getBoundingClientRect();
    return new CrowdLayout().lay(overview, Math.floor(width));
  }

  /** The colour that is drawn at a place, measured from the middle: red, green, blue, opacity. */
  function colourAt(view: RingOverviewElement, { x, y }: { x: number; y: number }): number[] {
    const canvas = one<HTMLCanvasElement>(view, 'canvas');
    const scale = canvas.width / canvas.getBoundingClientRect().width;
    const at = (part: number): number => Math.round(canvas.width / 2 + part * scale);
    return [...canvas.getContext('2d')!.getImageData(at(x), at(y), 1, 1).data];
  }

  it('says how many peers and rings there are', async () => {
    const { view, source } = await draw(overviewOf(30));
    expect(centre(view)).to.equal('30 peers 1 ring');
    source.change(twoRings(30));
    await until(() => centre(view) === '30 peers 2 rings', 'two rings');
    source.change({ peers: [] });
    await until(() => centre(view).startsWith('No peers'), 'no peers');
  });

  it('says how many are on branches, and that a ring is wound up', async () => {
    const { view, source } = await draw(overviewOf(30, n => (n === 0 ? 3 : (n + 1) % 30)));
    expect(centre(view)).to.include('2 on branches');
    source.change(overviewOf(31, n => (n + 2) % 31));
    await until(() => centre(view).includes('1 ring, wound 2 times'), 'a loopy ring');
  });

  it('draws a dot where each peer belongs: on the circle, on a second one, and off it', async () => {
    const branched = overviewOf(24, n => (n === 0 ? 2 : (n + 1) % 24));
    const { view, source } = await draw(branched);
    const isDrawn = (overview: RingOverview): boolean => {
      const { spots } = layoutOf(view, overview);
      return spots.every(spot => colourAt(view, pointAt(spot.angle, spot.radiusPx))[3] === 255);
    };
    await until(() => isDrawn(branched), 'a branch');
    source.change(twoRings(24));
    await until(() => isDrawn(twoRings(24)), 'two rings');
  });

  it('draws the parts of a cut network in different colours', async () => {
    const overview = twoRings(24);
    const { view } = await draw(overview);
    const { byId } = layoutOf(view, overview);
    const colourOf = (number: number): string => {
      const { angle, radiusPx } = byId.get(id(number))!;
      return colourAt(view, pointAt(angle, radiusPx)).join();
    };
    expect(colourOf(2)).to.equal(colourOf(4));
    expect(colourOf(2)).to.not.equal(colourOf(3));
  });

  it('draws a circle round a peer that is suspected', async () => {
    const overview = overviewOf(12, undefined, n => ({ suspected: n === 0 ? [id(6)] : [] }));
    const { view } = await draw(overview);
    const { byId, stage } = layoutOf(view, overview);
    const beside = (number: number): number[] => {
      const { angle, radiusPx } = byId.get(id(number))!;
      return colourAt(view, pointAt(angle, radiusPx + stage.dotPx + 3));
    };
    expect(beside(6)[3], 'the circle').to.be.above(100);
    expect(beside(5)[3], 'no circle').to.equal(0);
    expect(textOf(one(view, '.legend'))).to.include('suspected');
  });

  it('draws who merges with whom, and whom the chosen peer has lost', async () => {
    const next = (n: number): number => (n + 2) % 12; // Two rings.
    const overview = overviewOf(12, next, n => ({
      mergingWith: n === 0 ? ref('7', 0) : null,
      passive: n === 3 ? [ref('10', 0)] : [],
    }));
    const { view, source, stage } = await draw(overview);
    const { byId } = layoutOf(view, overview);
    /** Whether anything is drawn between two peers, dashed or not. */
    const isLine = (from: number, to: number): boolean => {
      const [a, b] = [from, to].map(number => {
        const { angle, radiusPx } = byId.get(id(number))!;
        return pointAt(angle, radiusPx);
      });
      return Array.from({ length: 40 }, (_, i) => 0.1 + i / 200).some(share => {
        const at = { x: a!.x + share * (b!.x - a!.x), y: a!.y + share * (b!.y - a!.y) };
        return colourAt(view, at)[3]! > 0;
      });
    };
    await until(() => isLine(0, 7), 'the merge');
    expect(textOf(one(view, '.legend'))).to.include('merging');
    stage.focus();
    press(stage, 'Home');
    for (let i = 0; i < 3; i++) press(stage, 'ArrowRight');
    await view.updateComplete;
    expect(textOf(one(view, '.details'))).to.match(/^Peer 3.*Lost peers 10/);
    expect(textOf(one(view, '.legend'))).to.include('lost, still contacted');
    source.change(overviewOf(12));
    await until(() => !isLine(0, 7), 'the end of the merge');
  });

  it('is one stop of the Tab key; arrows lead to every peer and Enter chooses it', async () => {
    const { view, stage } = await draw(twoRings(12));
    const chosen: (string | undefined)[] = [];
    page.box.addEventListener('peerselect', event => chosen.push(event.peer?.peer));
    stage.focus();
    await view.updateComplete;
    expect(stage.getAttribute('aria-activedescendant')).to.equal(one(view, '[role=option]').id);
    expect(option(view)).to.equal('Peer 0, on ring 1 of 2');
    const walk = async (key: string): Promise<string> => {
      press(stage, key);
      await view.updateComplete;
      return option(view).split(',')[0]!;
    };
    expect(await walk('ArrowRight')).to.equal('Peer 1');
    expect(await walk('ArrowLeft')).to.equal('Peer 0');
    expect(await walk('ArrowLeft'), 'round the ring').to.equal('Peer 11');
    expect(await walk('Home')).to.equal('Peer 0');
    const place = one(view, '[role=option]');
    expect([place.ariaPosInSet, place.ariaSetSize]).to.deep.equal(['1', '12']);
    await walk('Enter');
    expect(one(view, '[role=option]').ariaSelected).to.equal('true');
    expect(textOf(one(view, '.details'))).to.match(/^Peer 0.*Successors 2.*Fingers.*Lost peers/);
    await walk('Escape');
    expect(chosen).to.deep.equal(['0', undefined]);
  });

  it('chooses the peer under the pointer', async () => {
    const overview = overviewOf(12);
    const { view, stage } = await draw(overview);
    const spot = layoutOf(view, overview).byId.get(id(7))!;
    const box = one(view, 'canvas').getBoundingClientRect();
    const { x, y } = pointAt(spot.angle, spot.radiusPx);
    const at = {
      clientX: box.left + box.width / 2 + x + 3,
      clientY: box.top + box.height / 2 + y - 3,
      bubbles: true,
    };
    stage.dispatchEvent(new PointerEvent('pointermove', at));
    await view.updateComplete;
    expect(textOf(one(view, '.details'))).to.match(/^Peer 7/);
    stage.dispatchEvent(new PointerEvent('pointerleave'));
    await view.updateComplete;
    expect(all(view, '.details')).to.have.length(0);
    stage.dispatchEvent(new MouseEvent('click', at));
    await view.updateComplete;
    expect(textOf(one(view, '.details'))).to.match(/^Peer 7/);
  });

  it('forgets the chosen peer with the peer', async () => {
    const overview = overviewOf(12);
    const { view, source, stage } = await draw(overview);
    stage.focus();
    press(stage, 'Enter');
    await view.updateComplete;
    expect(all(view, '.details')).to.have.length(1);
    source.change({ peers: overview.peers.slice(1) });
    await until(() => all(view, '.details').length === 0, 'no details');
  });

  it('tells how many rings there are when that changes', async () => {
    const { view, source } = await draw(overviewOf(30));
    const status = one(view, '[role=status]');
    await until(() => textOf(status) === '1 ring of 30 peers.', 'one ring');
    source.change(twoRings(30));
    await until(() => textOf(status) === '2 rings of 30 peers.', 'two rings');
  });

  it('listens only while it is in the document', async () => {
    const { view, source } = await draw(overviewOf(5));
    expect(source.listenerCount).to.equal(1);
    view.remove();
    expect(source.listenerCount).to.equal(0);
    await page.show(view);
    expect(source.listenerCount).to.equal(1);
  });

  it('fits into a narrow page', async () => {
    page.widthPx = 300;
    const { view } = await draw(twoRings(200));
    expect(view.scrollWidth).to.be.at.most(300);
  });
});

describe('<ring-view> with a source', () => {
  const page = new Playground(1000);

  it('draws a whole simulated ring, and hands on who is chosen', async () => {
    const simulation = new Simulation({ seed: 1, degree: 1, slotCount: 16 });
    for (let i = 0; i < 20; i++) {
      simulation.addPeer();
      simulation.run(100);
    }
    simulation.run(3_000);
    const source = new SimulatedRing(simulation);
    const view = page.add(Object.assign(new RingView(), { source }));
    await until(() => all(view, 'ring-overview').length === 1, 'the overview');
    const inner = one<RingOverviewElement>(view, 'ring-overview');
    await inner.updateComplete;
    expect(textOf(one(inner, '.centre'))).to.equal('20 peers 1 ring');
    const chosen: (string | undefined)[] = [];
    page.box.addEventListener('peerselect', event => chosen.push(event.peer?.peer));
    const stage = one(inner, '.stage');
    stage.focus();
    press(stage, 'Enter');
    await inner.updateComplete;
    expect(chosen).to.have.length(1);
    const host = simulation.hosts.get(chosen[0] as never)!;
    const details = textOf(one(inner, '.details'));
    const nameOf = (peer: string): string => String(Number(peer.slice('peer-'.length)));
    const { successors, pred } = host.peer!.ring.state;
    expect(details).to.include(`Successors ${successors.map(ref => nameOf(ref.peer)).join(', ')}`);
    expect(details).to.include(`Predecessor ${nameOf(pred.peer)}`);

    simulation.crash(simulation.livePeers[3]!);
    simulation.run(50);
    await until(() => textOf(one(inner, '.centre')).startsWith('19 peers'), 'the crash');
  });

  it('follows a ring that is given as its source, and another kind afterwards', async () => {
    const ring = new FakeRing(randomRing(5));
    const view = page.add(new RingView());
    await update(view, { source: ring.asTabring });
    expect(all(view, '[role=option]')).to.have.length(5);
    await until(() => ring.calls.includes('survey'), 'a survey, as of any ring');
    const source = new FakeSource(overviewOf(9));
    view.source = source;
    await until(() => all(view, 'ring-overview').length === 1, 'the overview');
    expect(ring.listenerCount).to.equal(0);
    await update(view, { source: undefined });
    expect(source.listenerCount).to.equal(0);
    expect(textOf(one(view, '.centre'))).to.include('No ring');
  });

  it('draws what one peer sees if that is what the source tells', async () => {
    let state = randomRing(5);
    const listeners = new Set<() => void>();
    const source: RingSource = {
      snapshot: () => state,
      on: (_, listener) => {
        listeners.add(listener);
        return () => listeners.delete(listener);
      },
    };
    const view = await page.show(new RingView(), { source });
    expect(all(view, '[role=option]')).to.have.length(5);
    state = randomRing(6);
    for (const listener of listeners) listener();
    await until(() => all(view, '[role=option]').length === 6, 'the change');
    view.remove();
    expect(listeners.size).to.equal(0);
  });
});
