import { expect } from 'chai';
import type { PeerId } from '../../src/core/kernel/machine.ts';
import type { PeerInput } from '../../src/core/peer/contract.ts';
import { Bandwidth } from '../../src/simulation/world/bandwidth.ts';
import { LinkLayer, type LinkEnd } from '../../src/simulation/world/link-layer.ts';
import { Network, type SimulatedNetwork } from '../../src/simulation/world/network.ts';
import { Timeline } from '../../src/simulation/world/timeline.ts';

/** Two ends, `a` and `b`, with a link between them, and what each of them heard, in order. */
function world(options: SimulatedNetwork = {}) {
  const time = new Timeline();
  const { now, at } = time;
  const network = new Network(options, 1);
  const heard: string[] = [];
  const links = new LinkLayer(network, {
    needsTunnel: () => false,
    now,
    at,
    bandwidth: new Bandwidth({ now, at, isLocal: () => false }),
    step: (end, input) => heard.push(`${end.id}: ${nameOf(input)}`),
    onLinkFailed: () => heard.push('failed'),
  });
  const [a, b] = ['a', 'b'].map((id, number): LinkEnd => ({
    id: id as PeerId,
    number,
    links: new Map(),
    isOver: false,
  })) as [LinkEnd, LinkEnd];
  links.open(a, b);
  const run = (forMs: number) => time.run(forMs);
  const say = (from: LinkEnd, name: string) =>
    links.send(from, from === a ? b.id : a.id, { type: 'timer', name });
  return { network, links, a, b, run, say, heard };
}

function nameOf(input: PeerInput): string {
  return input.type === 'timer' ? input.name : input.type;
}

describe('LinkLayer', () => {
  it('keeps the order of what is sent, however long each takes', () => {
    const { a, run, say, heard } = world({ latency: { type: 'uniform', minMs: 1, maxMs: 500 } });
    const names = Array.from({ length: 40 }, (_, i) => String(i));
    for (const name of names) say(a, name);
    run(500);
    expect(heard).to.deep.equal(names.map(name => `b: ${name}`));
  });

  it('holds what is sent while nothing gets through, and delivers it in order after', () => {
    const { network, links, a, b, run, say, heard } = world();
    network.partition([[a.id], [b.id]], []);
    links.refresh([a, b]);
    for (const name of ['1', '2', '3']) say(a, name);
    run(14_000);
    expect(heard).to.deep.equal([]);
    network.heal();
    links.refresh([a, b]);
    run(14_000);
    expect(heard).to.deep.equal(['b: 1', 'b: 2', 'b: 3']);
    expect(a.links.size).to.equal(1);
  });

  it('counts the time to failure anew when the cut ended in between', () => {
    const { network, links, a, b, run, heard } = world();
    for (let i = 0; i < 3; i++) {
      network.partition([[a.id], [b.id]], []);
      links.refresh([a, b]);
      run(10_000);
      network.heal();
      links.refresh([a, b]);
      run(1);
    }
    expect(heard).to.deep.equal([]);
  });

  it('fails at both ends when the cut lasts, and what it held is lost', () => {
    const { network, links, a, b, run, say, heard } = world({ linkFailureMs: 5_000 });
    network.partition([[a.id], [b.id]], []);
    links.refresh([a, b]);
    say(a, 'lost');
    run(4_999);
    expect(heard).to.deep.equal([]);
    run(1_000);
    network.heal();
    links.refresh([a, b]);
    run(60_000);
    expect(heard).to.have.members(['failed', 'a: linkDown', 'b: linkDown']);
    expect([a.links.size, b.links.size]).to.deep.equal([0, 0]);
    expect(say(a, 'nobody hears this')).to.equal(false);
  });

  it('lets one way through while the other is blocked, until the link fails', () => {
    const { network, links, a, b, run, say, heard } = world();
    network.block(a.id, b.id);
    links.refresh([a, b]);
    say(a, 'held');
    say(b, 'through');
    run(1_000);
    expect(heard).to.deep.equal(['a: through']);
    run(30_000);
    expect(heard).to.have.members(['a: through', 'failed', 'a: linkDown', 'b: linkDown']);
  });

  it('tells both ends of a dropped link at once, and nobody of a lost one until it fails', () => {
    const dropped = world();
    expect(dropped.links.drop(dropped.a, dropped.b)).to.equal(true);
    expect(dropped.heard).to.deep.equal(['failed', 'a: linkDown', 'b: linkDown']);
    const lost = world();
    lost.links.lose(lost.a, lost.b);
    lost.say(lost.a, 'into the void');
    lost.run(14_000);
    expect(lost.heard).to.deep.equal([]);
    lost.run(14_000);
    expect(lost.heard).to.have.members(['failed', 'a: linkDown', 'b: linkDown']);
  });

  it('tells of a hang-up behind what was sent before it', () => {
    const { links, a, b, run, say, heard } = world();
    say(a, 'last words');
    links.hangUp(a, b.id);
    expect(say(a, 'too late')).to.equal(false);
    run(1_000);
    expect(heard).to.deep.equal(['b: last words', 'b: linkDown']);
  });

  it('delivers nothing of a link that was replaced', () => {
    const { network, links, a, b, run, say, heard } = world();
    links.lose(a, b);
    say(a, 'over the lost one');
    links.open(a, b);
    say(a, 'over the new one');
    run(60_000);
    expect(heard).to.deep.equal(['b: over the new one']);
    expect(network.isWhole).to.equal(true);
  });
});

describe('Network', () => {
  const nodes = Array.from({ length: 60 }, (_, number) => ({ id: `p${number}` as PeerId, number }));

  it('gives a pair the same latency each time, if asked to, and pairs different ones', () => {
    const latency = { type: 'uniform', minMs: 10, maxMs: 1_000 } as const;
    const network = new Network({ latency, isPerPair: true }, 7);
    const [a, b] = [nodes[0]!, nodes[1]!];
    const draws = Array.from({ length: 50 }, () => network.delayMs(a, b));
    expect(Math.max(...draws) / Math.min(...draws)).to.be.below(1.2 / 0.9);
    const others = nodes.slice(2).map(other => network.delayMs(a, other));
    expect(Math.max(...others) / Math.min(...others)).to.be.above(5);
  });

  it('makes messages between regions take longer', () => {
    const latency = { type: 'uniform', minMs: 1, maxMs: 2 } as const;
    const network = new Network({ latency, regions: { count: 2, farMs: 100 } }, 7);
    expect(network.delayMs(nodes[0]!, nodes[2]!)).to.be.below(3);
    expect(network.delayMs(nodes[0]!, nodes[1]!)).to.be.above(100);
  });

  it('rules links out for the share of pairs it is told, alike from both sides', () => {
    const network = new Network({ unlinkableShare: 0.3 }, 7);
    let unlinkable = 0;
    for (const a of nodes) {
      for (const b of nodes) {
        expect(network.canLink(a, b)).to.equal(network.canLink(b, a));
        if (a.number < b.number && !network.canLink(a, b)) unlinkable += 1;
      }
    }
    expect(unlinkable / (30 * 59)).to.be.within(0.25, 0.35);
  });

  it('puts who shows up during a partition on one of its sides', () => {
    const network = new Network({}, 7);
    network.partition(
      [[nodes[0]!.id], [nodes[1]!.id]],
      nodes.slice(0, 3).map(({ id }) => id),
    );
    for (const { id } of nodes.slice(3)) network.place(id);
    const sides = new Set(nodes.map(({ id }) => network.sideOf(id)));
    expect(sides).to.deep.equal(new Set([0, 1, 2]));
    expect(network.isCut(nodes[0]!.id, nodes[1]!.id)).to.equal(true);
  });
});
