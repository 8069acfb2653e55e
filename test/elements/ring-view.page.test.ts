import { expect } from 'chai';
import type { RingSnapshot } from '../../src/api/monitoring/snapshot.ts';
import { peerColour, peerName, RingView } from '../../src/elements/index.ts';
import { compactRing, randomRefs, randomRing, ref, replicasOf, ringOf } from './fixtures.ts';
import { all, one, Playground, press, textOf, until, update } from './helpers.ts';

type Rect = Pick<DOMRect, 'left' | 'top' | 'right' | 'bottom'>;

function overlap(a: Rect, b: Rect): boolean {
  return a.left < b.right && b.left < a.right && a.top < b.bottom && b.top < a.bottom;
}

describe('<ring-view> drawing a snapshot', () => {
  const page = new Playground();

  async function draw(snapshot: RingSnapshot, properties: Partial<RingView> = {}) {
    const view = await page.show(new RingView(), { snapshot, ...properties });
    // The first drawing is made before the width is known.
    const isFitted = (): boolean => {
      const stage = one(view, '.stage').getBoundingClientRect();
      const drawing = one(view, 'svg.ring').getBoundingClientRect();
      return Math.abs(Math.floor(stage.width) - drawing.width) <= 1;
    };
    await until(isFitted, 'the drawing fits its stage');
    return update(view);
  }

  const options = (view: RingView): SVGElement[] => all<SVGElement>(view, '[role=option]');

  for (const peerCount of [1, 2, 5, 9, 64]) {
    it(`shows each of ${peerCount} peers once, clockwise, and this one apart`, async () => {
      const snapshot = randomRing(peerCount);
      const view = await draw(snapshot);
      const shown = options(view).map(option => option.dataset['peer']);
      expect(shown).to.deep.equal(snapshot.members.map(member => member.ref.peer));
      const self = all<SVGElement>(view, '.peer.self');
      expect(self.map(each => each.dataset['peer'])).to.deep.equal([snapshot.self!.peer]);
    });
  }

  for (const widthPx of [280, 480, 1200]) {
    for (const peerCount of [5, 64]) {
      it(`keeps labels of ${peerCount} peers off each other and off all dots at ${widthPx} px`, async () => {
        page.widthPx = widthPx;
        const view = await draw(randomRing(peerCount));
        const labels = all<SVGElement>(view, '.label').map(each => each.getBoundingClientRect());
        expect(labels).to.have.length.of.at.least(peerCount === 5 ? 5 : 6);
        const dots = all<SVGElement>(view, '.peer .dot').map(each => each.getBoundingClientRect());
        labels.forEach((label, i) => {
          const others = labels.slice(i + 1).filter(other => overlap(label, other));
          expect(others, 'labels over labels').to.have.length(0);
          // The corners of a dot's box are empty: the box of its middle is what can be hidden.
          const hidden = dots.map(shrunk).filter(dot => overlap(label, dot));
          expect(hidden, 'labels over dots').to.have.length(0);
        });
        const stage = one(view, '.stage').getBoundingClientRect();
        for (const { left, right, top, bottom } of labels) {
          expect(left).to.be.at.least(stage.left);
          expect(right).to.be.at.most(stage.right);
          expect(top).to.be.at.least(stage.top);
          expect(bottom).to.be.at.most(stage.bottom);
        }
      });
    }
  }

  for (const [widthPx, peerCount] of [
    [280, 7],
    [280, 40],
    [900, 40],
  ] as const) {
    it(`marks owners and standby copies among ${peerCount} peers at ${widthPx} px, and pins replicas to their owners`, async () => {
      page.widthPx = widthPx;
      const owners = [5, 2, 0, 2];
      const { snapshot, replicas } = compactRing(peerCount, { owners, standby: [1, 6] });
      const view = await draw(snapshot, { replicas });
      const peers = options(view);
      const indexes = (has: (peer: SVGElement) => unknown): number[] =>
        peers.flatMap((peer, index) => (has(peer) ? index : []));
      for (const [part, text, expected] of [
        ['owner', 'owns the replicas', [0, 2, 5]],
        ['standby', 'has a standby copy', [1, 6]],
      ] as const) {
        expect(indexes(peer => peer.querySelector(`[part=${part}]`))).to.deep.equal(expected);
        expect(indexes(peer => peer.ariaLabel?.includes(text))).to.deep.equal(expected);
        expect(textOf(one(view, '.legend'))).to.include(text);
      }
      all<SVGElement>(view, '[part=replica]').forEach((pin, index) => {
        // A dot grows while it appears, so only its centre stands still.
        const [a, b] = [pin, peers[owners[index]!]!.querySelector('.dot')!].map(each => {
          const { x, y, width, height } = each.getBoundingClientRect();
          return { x: x + width / 2, y: y + height / 2 };
        });
        expect(Math.hypot(a!.x - b!.x, a!.y - b!.y), `replica ${index + 1}`).to.be.below(65);
      });
      await update(view, { snapshot: { ...snapshot, placement: 'spread' } });
      expect(all(view, '.kept')).to.have.length(0);
    });
  }

  function shrunk({ left, right, top, bottom }: Rect): Rect {
    const x = ((right - left) * (1 - Math.SQRT1_2)) / 2;
    const y = ((bottom - top) * (1 - Math.SQRT1_2)) / 2;
    return { left: left + x, right: right - x, top: top + y, bottom: bottom - y };
  }

  it('always says which peer is this one, whatever is marked around it', async () => {
    for (const widthPx of [280, 440, 900]) {
      page.widthPx = widthPx;
      for (let seed = 1; seed <= 12; seed++) {
        const refs = randomRefs(2 + seed, seed);
        const view = await draw(ringOf(refs), { replicas: replicasOf(`key ${seed}`, refs) });
        const self = all<SVGElement>(view, '.label.self').map(textOf);
        expect(self, `${widthPx} px, seed ${seed}`).to.deep.equal(['you']);
        view.remove();
      }
    }
  });

  it('keeps the dots of neighbours apart even where their positions are the same', async () => {
    const view = await draw(ringOf([ref('aaaa', 1000), ref('bbbb', 1001), ref('cccc', 1002)]));
    const dots = all<SVGElement>(view, '.peer .dot').map(each => {
      const { left, right, top, bottom } = each.getBoundingClientRect();
      return { x: (left + right) / 2, y: (top + bottom) / 2, radius: (right - left) / 2 };
    });
    for (const [i, a] of dots.entries()) {
      for (const b of dots.slice(i + 1)) {
        expect(Math.hypot(a.x - b.x, a.y - b.y)).to.be.above(a.radius + b.radius - 2);
      }
    }
  });

  it('never makes the page scroll sideways', async () => {
    page.widthPx = 280;
    const view = await draw(randomRing(9), { replicas: replicasOf('greeting', randomRefs(9, 9)) });
    expect(view.scrollWidth).to.be.at.most(280);
  });

  it('invites a second tab while this peer is alone', async () => {
    const view = await draw(randomRing(1));
    expect(textOf(one(view, '.centre'))).to.include('Open this page in a second tab');
    expect(all(view, '.chord, .pointer')).to.have.length(0);
    expect(all(view, '.range'), 'and in the legend').to.have.length(2);
  });

  it('leaves the keys to whatever else is in its middle', async () => {
    const link = Object.assign(document.createElement('a'), { slot: 'invite', href: '#' });
    const view = await draw(randomRing(1));
    view.append(link);
    for (const key of ['Enter', ' ', 'ArrowRight', 'Home']) {
      const event = new KeyboardEvent('keydown', { key, bubbles: true, cancelable: true });
      link.dispatchEvent(event);
      expect(event.defaultPrevented, key).to.equal(false);
    }
  });

  it('draws successors, predecessors, links, fingers and the range', async () => {
    const snapshot = randomRing(9);
    const view = await draw(snapshot);
    const ring = 'svg.ring ';
    expect(all(view, `${ring}.pointer.succ`)).to.have.length(9);
    expect(all(view, `${ring}.pointer.pred`)).to.have.length(9);
    expect(all(view, `${ring}.pointer.odd`)).to.have.length(0);
    const fingers = new Set(snapshot.fingers.map(finger => finger.ref.peer));
    expect(all(view, `${ring}.chord.finger`)).to.have.length(fingers.size);
    const linked = new Set([...fingers, ...snapshot.links.map(link => link.peer)]);
    expect(all(view, `${ring}.chord`)).to.have.length(linked.size);
    expect(all(view, `${ring}.range`)).to.have.length(1);
  });

  it('marks a branch, a suspected predecessor and a peer only heard of', async () => {
    const refs = randomRefs(6, 6);
    const perfect = ringOf(refs);
    const members = perfect.members
      // The third has not heard of the fourth yet, which already stands between it and the fifth.
      .map((member, i) => (i === 2 ? { ...member, succ: refs[4]! } : member))
      .filter((_, i) => i !== 1);
    const view = await draw({ ...perfect, members, isPredSuspected: true });
    const peersOf = (selector: string): (string | undefined)[] =>
      all<SVGElement>(view, `svg.ring ${selector}`).map(each => each.dataset['peer']);
    expect(peersOf('.peer.branch')).to.deep.equal([refs[2]!.peer]);
    expect(peersOf('.peer.suspected')).to.deep.equal([refs[5]!.peer]);
    expect(peersOf('.peer.unconfirmed')).to.deep.equal([refs[1]!.peer]);
    expect(all(view, 'svg.ring .pointer.succ.odd')).to.have.length(1);
    expect(textOf(one(view, '.count')), 'who did not answer is not counted').to.equal('5 peers');
    expect(textOf(one(view, '.legend'))).to.match(/branch.*suspected.*not confirmed/);
  });

  /** How far from the middle of the circle a peer is drawn. */
  function radiusOf(view: RingView, peer: string): number {
    const transform = one<SVGElement>(view, `[data-peer="${peer}"]`).getAttribute('transform')!;
    return Math.hypot(...(transform.match(/-?[\d.]+/g)!.map(Number) as [number, number]));
  }

  it('draws branches off the circle, with the pointer to their successor', async () => {
    const refs = randomRefs(6, 6);
    const perfect = ringOf(refs.filter((_, i) => i !== 4 && i !== 5));
    // The last two follow this peer, and nobody follows them: no survey meets them.
    const view = await draw({ ...perfect, branches: [refs[4]!, refs[5]!] });
    const circle = radiusOf(view, refs[1]!.peer);
    for (const branch of [refs[4]!, refs[5]!]) {
      expect(radiusOf(view, branch.peer)).to.be.above(circle + 10);
      const option = one(view, `[data-peer="${branch.peer}"]`);
      expect(option.getAttribute('aria-label'))
        .to.match(/on a branch/)
        .and.not.match(/not confirmed/);
    }
    expect(all(view, 'svg.ring .pointer.succ')).to.have.length(6);
    expect(all(view, 'svg.ring .pointer.succ.odd')).to.have.length(2);
    expect(textOf(one(view, '.count'))).to.equal('6 peers');
    expect(textOf(one(view, '.details'))).to.match(/Branches \w+ \w+, \w+ \w+/);
  });

  it('draws a branch of a branch farther out', async () => {
    const refs = randomRefs(7, 7);
    const perfect = ringOf(refs);
    // 2 follows 3, which follows 4, whose predecessor is 1: none of the two is followed by the ring.
    const members = perfect.members.map((member, i) => ({
      ...member,
      ...(i === 1 && { succ: refs[4]! }),
      ...(i === 3 && { pred: refs[1]! }),
      ...(i === 4 && { pred: refs[1]! }),
    }));
    const view = await draw({ ...perfect, members });
    const [circle, near, far] = [5, 3, 2].map(i => radiusOf(view, refs[i]!.peer));
    expect(near).to.be.above(circle! + 10);
    expect(far).to.be.above(near! + 5);
  });

  it('marks whom this peer suspects, and for a moment whose suspicion it took back', async () => {
    const snapshot = randomRing(6);
    const { peer } = snapshot.members[2]!.ref;
    const links = snapshot.links.map(link => ({ ...link, isSuspected: link.peer === peer }));
    const view = await draw({ ...snapshot, links, suspected: [peer] });
    const dot = (): SVGElement => one<SVGElement>(view, `[data-peer="${peer}"]`);
    expect(dot().classList.contains('suspected')).to.equal(true);
    expect(textOf(one(view, '.details'))).to.match(new RegExp(`Suspects ${peerName(peer)}`));
    await update(view, { snapshot });
    expect(dot().classList.contains('suspected')).to.equal(false);
    expect(dot().classList.contains('cleared')).to.equal(true);
    expect(dot().getAttribute('aria-label')).to.include('responding again');
    expect(textOf(one(view, '.legend'))).to.include('responding again');
    await until(() => !dot().classList.contains('cleared'), 'the mark goes');
  });

  it('does not take a suspected peer for recovered that is given up', async () => {
    const snapshot = randomRing(6);
    const { peer } = snapshot.members[2]!.ref;
    const view = await draw({ ...snapshot, suspected: [peer] });
    view.snapshot = { ...snapshot, links: snapshot.links.filter(link => link.peer !== peer) };
    await view.updateComplete;
    expect(all(view, 'svg.ring .cleared')).to.have.length(0);
  });

  it('keeps lost peers on a circle inside, from where a merge brings them back', async () => {
    const refs = randomRefs(8, 8);
    const ours = ringOf(refs.slice(0, 4));
    const lost = refs.slice(4);
    const view = await draw({ ...ours, passive: lost });
    const circle = radiusOf(view, refs[1]!.peer);
    for (const { peer } of lost) expect(radiusOf(view, peer)).to.be.below(circle * 0.8);
    expect(all(view, 'svg.ring .strand')).to.have.length(1);
    expect(textOf(one(view, '.count')), 'they are not of this ring').to.equal('4 peers');

    view.snapshot = { ...ours, passive: lost, merging: { with: lost[0]!, sinceMs: 0 } };
    await view.updateComplete;
    expect(textOf(one(view, '.centre'))).to.include('merging with another ring');
    expect(all(view, 'svg.ring .chord.merging')).to.have.length(1);
    expect(all(view, 'svg.ring .strand.merging')).to.have.length(1);

    await update(view, { snapshot: ringOf(refs) });
    await until(
      () => lost.every(({ peer }) => Math.abs(radiusOf(view, peer) - circle) < 1),
      'everybody is on the circle',
    );
    expect(all(view, 'svg.ring .strand, svg.ring .chord.merging')).to.have.length(0);
  });

  it('counts a peer that has started anew once, as it is now', async () => {
    const refs = randomRefs(3, 3);
    const again = { ...refs[1]!, incarnation: 2 };
    const view = await draw({ ...ringOf(refs), succ: again, successors: [again] });
    expect(options(view)).to.have.length(3);
  });

  it('marks the replicas of a key and the peers that hold them in one colour each', async () => {
    const refs = randomRefs(9, 9);
    const [first, second, third, fourth] = replicasOf('greeting', refs);
    const view = await draw(ringOf(refs), {
      replicas: [
        first!,
        { ...second!, state: 'learning' },
        { ...third!, state: 'unreachable', owner: null },
        fourth!,
      ],
    });
    const colour = (element: Element): string => getComputedStyle(element).stroke;
    const pins = all<SVGElement>(view, 'svg.ring .pin');
    expect(pins).to.have.length(4);
    expect(new Set(pins.map(colour)).size, 'colours').to.equal(4);
    expect(all(view, 'svg.ring .pin-number').map(textOf)).to.deep.equal(['1', '2', '3', '4']);
    const heldBy = (peer: string): string[] =>
      all<SVGElement>(view, `[data-peer="${peer}"] .held`).map(colour);
    expect(heldBy(first!.owner!.peer)).to.include(colour(pins[0]!));
    expect(heldBy(second!.owner!.peer)).to.include(colour(pins[1]!));
    expect(all(view, '.held.learning')).to.have.length(1);
    expect(all(view, 'svg.ring .replica.unreachable .pin')).to.have.length(1);
    const holder = options(view).find(each => each.dataset['peer'] === first!.owner!.peer)!;
    expect(holder.getAttribute('aria-label')).to.include('replica 1 active');
  });

  it('shows this peer’s details first, and those of a peer under the pointer', async () => {
    const snapshot = randomRing(5);
    const view = await draw(snapshot);
    const details = (): string => textOf(one(view, '.details'));
    expect(details()).to.include(snapshot.self!.peer).and.include('7 items');
    const { ref: other } = snapshot.members[2]!;
    const dot = one<SVGElement>(view, `[data-peer="${other.peer}"] .dot`).getBoundingClientRect();
    const at = { clientX: dot.left + 3, clientY: dot.top + 3, bubbles: true };
    one(view, 'svg.ring').dispatchEvent(new PointerEvent('pointermove', at));
    await view.updateComplete;
    expect(details()).to.include(other.peer).and.include(String(other.position));
    expect(details()).to.include('6 items');
    one(view, '.stage').dispatchEvent(new PointerEvent('pointerleave'));
    await view.updateComplete;
    expect(details()).to.include(snapshot.self!.peer);
  });

  it('names roles, fingers and versions only among the technical details', async () => {
    const refs = randomRefs(5, 5);
    const replicas = replicasOf('key', refs).map(replica => ({ ...replica, owner: refs[1]! }));
    const view = await draw(ringOf(refs), { replicas });
    one<SVGElement>(view, `[data-peer="${refs[1]!.peer}"]`).focus();
    await view.updateComplete;
    const shown = (): string => one(view, '.aside').innerText;
    expect(shown()).to.include('holds 4 replicas of the key');
    expect(shown()).not.to.match(/successor|predecessor|finger|version/i);

    one(view, 'summary').click();
    expect(shown()).to.include('your successor, finger').and.include('version 3');
  });

  it('shows the transport of each link on its line, in the legend and to screen readers', async () => {
    const snapshot = randomRing(4);
    const kinds = ['peerjs', 'simple-peer', 'local'] as const;
    const links = snapshot.links.map((link, i) => ({ ...link, kind: kinds[i]! }));
    const view = await draw({ ...snapshot, links });
    const tags = all(view, '[part=transport]').map(textOf);
    expect(tags).to.have.members(['WebRTC', 'WebRTC', 'local']);
    expect(all(view, 'svg.ring .chord.local')).to.have.length(1);
    expect(textOf(one(view, '.legend'))).to.match(/WebRTC link.*local link/);
    const labels = links.map(({ peer }) => one(view, `[data-peer="${peer}"]`).ariaLabel);
    const spoken = labels.map(label => /(\w+) link/.exec(label!)?.[1]);
    expect(spoken).to.deep.equal(['WebRTC', 'WebRTC', 'local']);
  });

  it('gives each peer the colour in its name, unless the page has set one for all', async () => {
    const snapshot = randomRing(5);
    const view = await draw(snapshot);
    const probe = page.add(document.createElement('span'));
    const colourOf = (peer: string): string =>
      getComputedStyle(one(view, `[data-peer="${peer}"] .halo + .dot`)).getPropertyValue(
        '--_colour',
      );
    const inSrgb = (colour: string): string => {
      probe.style.color = `color(from ${colour} srgb r g b)`;
      return getComputedStyle(probe).color;
    };
    const others = snapshot.members.slice(1).map(({ ref: { peer } }) => peer);
    for (const peer of others) {
      const dot = one(view, `[data-peer="${peer}"] .dot`);
      await until(
        () => inSrgb(getComputedStyle(dot).fill) === inSrgb(peerColour(peer)),
        'its colour',
      );
    }
    view.style.setProperty('--tabring-peer', 'navy');
    expect(new Set(others.map(colourOf))).to.deep.equal(new Set(['navy']));
  });

  it('counts open tabs, and not the peers that they have adopted', async () => {
    const snapshot = randomRing(4, { selfIndex: 0 });
    const [own, other, ours, theirs] = snapshot.members;
    // An earlier release does not pass the mark on, but a tab knows what it runs itself.
    const hosted = [{ id: ours!.ref.peer, position: null, status: 'serving' }] as const;
    const members = [own!, other!, ours!, { ...theirs!, isAdopted: true as const }];
    const view = await draw({ ...snapshot, members, hosted });
    expect(textOf(one(view, '.count'))).to.equal('2 peers');
    expect(all(view, '[aria-label*="from a closed tab"]')).to.have.length(2);
    expect(all(view, '[role=option].closed')).to.have.length(2);
    expect(all(view, '.legend .closed')).to.have.length(1);
    members[1] = { ...other!, isAdopted: true };
    await update(view, { snapshot: { ...snapshot, members, hosted } });
    expect(textOf(one(view, '.centre'))).to.include('Only this tab so far');
  });

  it('names the vault and its runner, and does not count it as a tab', async () => {
    const [own, peer, other] = [ref('a', 5), ref('vault-1', 9), ref('b', 12)];
    const vault = { status: 'running', peer: peer.peer, runner: other.peer, cause: null } as const;
    const view = await draw({ ...ringOf([own, peer, other]), vault });
    const labels = () => options(view).map(option => option.ariaLabel);
    expect(textOf(one(view, '.count'))).to.equal('2 peers');
    expect(labels()[1]).to.include(`Vault, stored on the server, run by ${peerName('b')}`);
    expect(one(view, '[aria-label*="runs the vault"]').dataset['peer']).to.equal('b');
    expect(labels().join()).not.to.include('closed tab');
    expect(all(view, '.closed')).to.have.length(0);
    await update(view, {
      snapshot: { ...ringOf([own, peer]), vault: { ...vault, runner: own.peer } },
    });
    expect(labels()[1]).to.include('run by this tab');
    expect(textOf(one(view, '.centre'))).to.include('Only this tab so far');
  });

  it('treats identities as text', async () => {
    const view = await draw(ringOf([ref('<img src=x onerror=alert(1)>', 5), ref('b<b>', 9)]));
    expect(all(view, 'img, b')).to.have.length(0);
    expect(textOf(one(view, '.details'))).to.include('<img src=x onerror=alert(1)>');
  });

  for (const scheme of ['light', 'dark']) {
    it(`has text of a contrast of 4.5 and more in the ${scheme} scheme`, async () => {
      const view = new RingView();
      // As on a page with this scheme. The elements take their colours from the text.
      Object.assign(page.box.style, { colorScheme: scheme, color: 'CanvasText' });
      await page.show(view);
      const probe = view.renderRoot.appendChild(document.createElement('span'));
      const channels = (colour: string): number[] =>
        colour
          .match(/[\d.]+/g)!
          .map(text => Number(text) * (colour.startsWith('color(') ? 255 : 1));
      const seen = (className: string, colour: string): number => {
        probe.className = className;
        probe.style.color = colour;
        return luminance(channels(getComputedStyle(probe).color));
      };
      const surface = seen('', 'Canvas');
      const texts = ['ink', 'muted', 'peer', 'self', 'finger', 'branch', 'suspect'];
      const luminances = new Map([
        ...texts.map(name => [name, seen('', `var(--_${name})`)] as const),
        ...randomRefs(100, 1).map(
          ({ peer }) => [peerName(peer), seen('', peerColour(peer))] as const,
        ),
        ...Array.from({ length: 8 }, (_, i) => {
          return [`replica ${i}`, seen(`colour-${i}`, 'var(--_colour)')] as const;
        }),
      ]);
      for (const [name, each] of luminances) expect(contrast(each, surface), name).to.be.above(4.5);
    });
  }

  function luminance([red, green, blue]: readonly number[]): number {
    const linear = (channel: number): number =>
      channel <= 10 ? channel / 255 / 12.92 : ((channel / 255 + 0.055) / 1.055) ** 2.4;
    return 0.2126 * linear(red!) + 0.7152 * linear(green!) + 0.0722 * linear(blue!);
  }

  function contrast(a: number, b: number): number {
    return (Math.max(a, b) + 0.05) / (Math.min(a, b) + 0.05);
  }

  describe('with the keyboard', () => {
    const focusedPeer = (view: RingView): string | undefined => {
      const active = view.shadowRoot?.activeElement;
      return active instanceof SVGElement ? active.dataset['peer'] : undefined;
    };

    it('lets the Tab key reach one peer, and arrows all others', async () => {
      const snapshot = randomRing(5, { selfIndex: 3 });
      const peers = snapshot.members.map(member => member.ref.peer);
      const view = await draw(snapshot);
      const reachable = options(view).filter(option => option.tabIndex === 0);
      expect(reachable.map(option => option.dataset['peer'])).to.deep.equal([peers[3]]);
      reachable[0]!.focus();
      const walk = async (key: string): Promise<string | undefined> => {
        press(view.shadowRoot!.activeElement!, key);
        await view.updateComplete;
        return focusedPeer(view);
      };
      expect(await walk('ArrowRight')).to.equal(peers[4]);
      expect(await walk('ArrowDown'), 'round the ring').to.equal(peers[0]);
      expect(await walk('ArrowLeft')).to.equal(peers[4]);
      expect(await walk('ArrowUp')).to.equal(peers[3]);
      expect(await walk('ArrowUp')).to.equal(peers[2]);
      expect(await walk('Home')).to.equal(peers[3]);
      expect(await walk('End')).to.equal(peers[2]);
      expect(textOf(one(view, '.details'))).to.include(peers[2]!);
      expect(options(view).filter(option => option.tabIndex === 0)).to.have.length(1);
    });

    it('chooses with Enter and lets go with Escape', async () => {
      const snapshot = randomRing(5);
      const view = await draw(snapshot);
      const chosen: (string | undefined)[] = [];
      page.box.addEventListener('peerselect', event => chosen.push(event.peer?.peer));
      options(view)[2]!.focus();
      press(options(view)[2]!, 'Enter');
      await view.updateComplete;
      expect(options(view)[2]!.getAttribute('aria-selected')).to.equal('true');
      press(options(view)[2]!, 'Escape');
      await view.updateComplete;
      expect(options(view)[2]!.getAttribute('aria-selected')).to.equal('false');
      expect(chosen).to.deep.equal([snapshot.members[2]!.ref.peer, undefined]);
    });

    it('moves on to the next peer when the focused one leaves', async () => {
      const refs = randomRefs(5, 5);
      const view = await draw(ringOf(refs));
      options(view)[2]!.focus();
      await view.updateComplete;
      await update(view, { snapshot: ringOf(refs.filter((_, i) => i !== 2)) });
      expect(focusedPeer(view)).to.equal(refs[3]!.peer);
    });

    it('names every peer, with what it is to this one', async () => {
      const view = await draw(randomRing(5));
      const labels = options(view).map(option => option.getAttribute('aria-label'));
      expect(labels[0]).to.match(/^You, peer \w+ \w+, .*7 items, 1 of 5$/);
      expect(labels[1]).to.match(/^Peer \w+ \w+, your successor.*, 2 of 5$/);
      expect(labels[4]).to.match(/your predecessor/);
    });
  });
});
