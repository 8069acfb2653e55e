import { expect } from 'chai';
import type { PeerId } from '../../../src/core/kernel/machine.ts';
import { BulkQueue } from '../../../src/core/peer/bulk-queue.ts';
import type { PeerEvent } from '../../../src/core/peer/contract.ts';
import { encodeMessage, type PeerMessage } from '../../../src/core/peer/protocol.ts';
import { RelaySearch } from '../../../src/core/peer/relay-search.ts';
import { RELAY_WINDOW_BYTES } from '../../../src/core/peer/relayed-link.ts';
import { RELAY_FRAME_BYTES } from '../../../src/core/ring/relay-message.ts';
import type { JoinOptions, Tabring } from '../../../src/index.ts';
import { ringFaults } from '../../../scripts/lab/simulation/checks.ts';
import type { Simulation } from '../../../src/simulation/index.ts';
import { codeOf, errorOf } from '../../support/errors.ts';
import { olderCores } from '../../support/older-core.ts';
import { JOIN, until, untilWhole, World, type WorldOptions } from '../../support/world.ts';

const numberOf = (peer: PeerId): number => Number(peer.slice('peer-'.length));

/** Tabs of which only those with the numbers in `hubs` can be reached. */
class Homes extends World {
  readonly hubs: Set<number>;
  /** Sees every message on a direct link; a message for which it returns false is lost. */
  filter: (from: PeerId, message: PeerMessage) => boolean = () => true;

  constructor(hubs: readonly number[], options: WorldOptions = {}) {
    const all = new Set(hubs);
    const canLink = (a: PeerId, b: PeerId) => all.has(numberOf(a)) || all.has(numberOf(b));
    super({
      hasCodec: true,
      ...options,
      network: { canLink, ...options.network },
      tamper: ({ id }, _, message) => (this.filter(id, message) ? message : null),
    });
    this.hubs = all;
  }

  /** Runs a test once tabs with these options have joined, and the last two have a relayed link. */
  run(
    tabs: readonly Partial<JoinOptions>[],
    test: (a: Tabring, b: Tabring, ...first: Tabring[]) => Promise<void>,
  ): Promise<void> {
    return this.sim.drive(async () => {
      const rings: Tabring[] = [];
      for (const options of [...tabs, {}, {}]) rings.push(await this.join(options));
      const [a, b] = rings.splice(-2) as [Tabring, Tabring];
      await untilWhole(this.sim);
      await this.until(() => relayOf(a, b) && relayOf(b, a));
      await test(a, b, ...rings);
    });
  }

  /** The events of a tab's peer about another one, from now on. */
  eventsOf(ring: Tabring, about: Tabring): PeerEvent[] {
    const events: PeerEvent[] = [];
    this.sim.onEvent.push(({ id }, event) => {
      if (id === ring.id && 'peer' in event && event.peer === about.id) events.push(event);
    });
    return events;
  }
}

function linkOf(ring: Tabring, other: Tabring) {
  return ring.snapshot().links.find(({ peer, state }) => peer === other.id && state === 'open');
}

const relayOf = (ring: Tabring, other: Tabring) => linkOf(ring, other)?.relay;

const endsOf = (events: readonly PeerEvent[]): boolean[] =>
  events.flatMap(event => (event.type === 'link.down' ? [event.isCertain] : []));

/** Hands a tab a message, as if it had come over its link to another one. */
function inject(sim: Simulation, to: Tabring, from: Tabring, message: PeerMessage): void {
  sim.inject(sim.tabOf(to), from.id, encodeMessage(message));
}

/** A goodbye on the relayed link from one tab to another, which the receiver would take next. */
function goodbyeOf(sim: Simulation, from: Tabring, to: Tabring) {
  const { address, traffic } = sim.tabOf(to).peer!.relays.linkTo(from.id)!;
  const part = { isBulk: false, offset: traffic.bytesIn, isLast: true };
  const bytes = encodeMessage({ type: 'link.goodbye' });
  return { type: 'relay.frame', ...address, from: from.id, to: to.id, ...part, bytes } as const;
}

describe('relayed links', () => {
  it('cause no traffic where direct links work', async () => {
    const traceOf = async (hasRelays: boolean): Promise<string> => {
      const world = new World({ config: { hasRelays } });
      await world.sim.drive(async () => {
        const [a, , , d] = await world.joinAll(5);
        await a.put('key', 1);
        world.sim.crash(d);
        await world.sim.sleep(10_000);
      });
      return world.sim.traceHash;
    };
    expect(await traceOf(true)).to.equal(await traceOf(false));
  });

  it('go through the always-on peer first, and show in the metrics', () => {
    const world = new Homes([1, 2, 3, 4]);
    return world.run([{}, {}, {}, { role: 'always-on' }], async (a, b, ...hubs) => {
      const server = hubs.at(-1)!;
      await a.put('key', 'value');
      expect(await b.get('key')).to.equal('value');
      const link = a.metrics().links.find(({ peer }) => peer === b.id)!;
      expect([link.relay, link.bytesOut > 0]).to.deep.equal([server.id, true]);
      expect(hubs.map(hub => hub.metrics().relayed.links)).to.deep.equal([0, 0, 0, 1]);
    });
  });

  it('are requested twice from the always-on peer before another peer is asked', () => {
    const asked: PeerId[] = [];
    const [server, tab, other] = ['server', 'tab', 'other'] as [PeerId, PeerId, PeerId];
    const ports = {
      isMissing: () => true,
      candidates: () => [server, tab],
      isAlwaysOn: (peer: PeerId) => peer === server,
      sayHello: (relay: PeerId) => void asked.push(relay),
      askOtherSide: () => {},
    };
    const search = new RelaySearch(ports, { setTimer: () => {} });
    search.start(other, null);
    search.onTimer();
    expect(asked).to.deep.equal([server, server, tab]);
  });

  it('are replaced by a direct link that becomes possible much later', () => {
    const world = new Homes([1]);
    return world.run([{}], async (a, b) => {
      world.sim.stopSignaling(); // A first contact would make a direct link, too.
      await world.sim.sleep(60_000);
      world.hubs.add(numberOf(a.id));
      await world.until(() => linkOf(a, b)?.kind === 'simulated', 300_000);
    });
  });

  it('carry the votes that have waited for the disk', () => {
    const world = new Homes([1]);
    return world.run([{}], async (a, b) => {
      await a.put('key', 1);
      await world.sim.sleep(2_000);
      const { counters } = world.sim.tabOf(b).peer!;
      let voteCount = 0;
      world.filter = (from, message) => {
        const isOwn = from === b.id && message.type === 'relay.frame';
        if (isOwn && new TextDecoder().decode(message.bytes).includes('.vote')) voteCount += 1;
        return true;
      };
      await a.put('key', 2);
      await world.sim.sleep(200);
      expect([voteCount, counters.get('relay.broken')]).to.deep.equal([1, undefined]);
    });
  });

  it('keep large messages at their sender while the receiver is slow', () => {
    const world = new Homes([1]);
    return world.run([{}], async (a, b, hub) => {
      const values = 'abcdefghijklmno'.split('').map(letter => `${letter}123456`.repeat(9_000));
      const received: unknown[] = [];
      b.on('message', ({ payload }) => received.push(payload));
      const before = hub.metrics().relayed.bytes;
      world.sim.pause(b, 800);
      const sent = Promise.all(values.map(value => a.send(b.id, value)));
      await world.sim.sleep(700);
      const carried = hub.metrics().relayed.bytes - before;
      expect(carried).to.be.within(RELAY_WINDOW_BYTES, RELAY_WINDOW_BYTES + 2 * RELAY_FRAME_BYTES);
      expect(a.metrics().links.find(({ peer }) => peer === b.id)!.queuedBytes).to.be.above(600_000);
      await sent;
      await world.until(() => received.length >= values.length);
      expect(received.join() === values.join(), 'all arrive whole and in order').to.equal(true);
    });
  });

  it('queue even a one-byte bulk frame as bulk, to keep the order', () => {
    const [from, to] = ['a' as PeerId, 'b' as PeerId];
    const part = { isBulk: true, offset: RELAY_FRAME_BYTES, bytes: Uint8Array.of(1), isLast: true };
    const frame = { type: 'relay.frame', from, to, depth: 1, link: 1, ...part } as const;
    expect(new BulkQueue(() => {}).classify(frame, encodeMessage(frame))).to.equal('bulk');
  });

  it('end when a frame is lost, and are opened again', () => {
    const world = new Homes([1]);
    return world.run([{}], async (a, b) => {
      const events = world.eventsOf(b, a);
      let isLost = false;
      world.filter = (from, { type }) =>
        isLost || from !== a.id || type !== 'relay.frame' || !(isLost = true);
      await world.until(() => events.some(({ type }) => type === 'link.up'), 3_000);
      expect(endsOf(events)).to.deep.equal([false]);
    });
  });

  it('carry a goodbye', () => {
    const world = new Homes([1]);
    return world.run([{}], async (a, b) => {
      const events = world.eventsOf(b, a);
      world.sim.close(a);
      await world.sim.sleep(200);
      expect(endsOf(events)).to.deep.equal([true]);
      expect(world.sim.tabOf(b).peer!.keeper!.parts.lastWords.hasSaidGoodbye(a.id)).to.equal(true);
    });
  });

  for (const end of ['close', 'crash'] as const) {
    it(`move to another relay after a ${end} of their relay, without reporting a goodbye`, () => {
      const world = new Homes([1, 2]);
      return world.run([{}, {}], async (a, b, ...hubs) => {
        const events = world.eventsOf(a, b);
        const [relay, other] = relayOf(a, b) === hubs[0]!.id ? hubs : hubs.toReversed();
        world.sim[end](relay!);
        const withinMs = end === 'close' ? 300 : 3_000;
        await until(world.sim, () => relayOf(a, b) === other!.id, { withinMs, everyMs: 20 });
        expect(endsOf(events)).not.to.include(true);
        await untilWhole(world.sim);
      });
    });
  }

  it('drop messages from or to an earlier run of a peer', () => {
    const world = new Homes([1]);
    const { sim } = world;
    return world.run([{}], async (a, b, hub) => {
      const goodbye = goodbyeOf(sim, a, b);
      const { incarnation } = sim.tabOf(a);
      sim.crash(a);
      const next = await sim.reload(a);
      await world.until(() => sim.tabOf(b).peer!.links.incarnation(a.id) === incarnation + 1);
      const events = world.eventsOf(b, next);
      const { from, to, depth, link, offset } = goodbyeOf(sim, next, b);
      inject(sim, b, hub, { ...goodbye, offset });
      const open = { type: 'relay.open', from, to, depth, link: link + 1 } as const;
      const own = sim.tabOf(b).incarnation;
      inject(sim, b, hub, { ...open, incarnation, toIncarnation: own });
      inject(sim, b, hub, { ...open, incarnation: incarnation + 1, toIncarnation: own - 1 });
      expect(sim.tabOf(b).peer!.relays.linkTo(a.id)?.address.link).to.equal(link);
      expect(events).to.deep.equal([]);
      inject(sim, b, hub, goodbyeOf(sim, next, b));
      expect(endsOf(events), 'the goodbye of the current run').to.deep.equal([true]);
    });
  });

  it('do not forward a frame that names another peer as its sender', () => {
    const world = new Homes([1]);
    return world.run([{}, {}], async (a, b, hub, third) => {
      const events = world.eventsOf(b, a);
      inject(world.sim, hub, third, goodbyeOf(world.sim, a, b));
      await world.sim.sleep(100);
      expect([endsOf(events), hub.snapshot().counters['relay.strange']]).to.deep.equal([[], 1]);
    });
  });

  it('carry no media and no pipes, until a direct link replaces them', () => {
    const world = new Homes([1]);
    return world.run([{}], async (a, b) => {
      b.accept('video', () => {});
      expect(await codeOf(a.send(b.id, 1, { channel: 'media' }))).to.equal('unreachable');
      const { code, message } = await errorOf(a.connect(b.id, 'video', { timeoutMs: 30_000 }));
      expect([code, /TURN/.test(message)]).to.deep.equal(['unreachable', true]);
      const events = world.eventsOf(a, b);
      world.hubs.add(numberOf(a.id));
      await world.until(() => linkOf(a, b)?.kind === 'simulated', 60_000);
      expect(endsOf(events)).to.deep.equal([]);
      await a.connect(b.id, 'video');
      await a.send(b.id, 1, { channel: 'media' });
    });
  });

  it('reach a tab whose only contact is behind a router itself', () => {
    const isPair = (a: number, b: number) => (a === 1 && b < 6) || (a === 2 && b === 6);
    const canLink = (a: PeerId, b: PeerId) =>
      isPair(numberOf(a), numberOf(b)) || isPair(numberOf(b), numberOf(a));
    const world = new World({ network: { canLink } });
    return world.sim.drive(async () => {
      const rings = await world.joinAll(6);
      await rings[5]!.put('key', 'value');
      expect(await rings[3].get('key')).to.equal('value');
      await untilWhole(world.sim);
    });
  });

  it('make the relay dial the target if it has no link to it', () => {
    const canLink = (a: PeerId, b: PeerId) => {
      const [low, high] = [numberOf(a), numberOf(b)].sort((x, y) => x - y) as [number, number];
      return high <= 40 || low === 1;
    };
    const world = new World({ network: { canLink }, config: { hasReplicas: false } });
    const { sim } = world;
    for (let i = 0; i < 44; i++) {
      sim.addPeer();
      sim.run(i < 40 ? 200 : 4_000);
    }
    const isRing = () => sim.memberCount === 44 && ringFaults(sim).length === 0;
    expect(sim.runUntil(isRing, 10_000)).to.equal(true);

    // The ring can also form over two relays, so a hello of its own shows the dial.
    const hosts = [...sim.hosts.values()];
    const [hub, late] = [hosts[0]!, hosts.at(-1)!];
    const far = hosts.find(({ id }) => id !== hub.id && !hub.peer!.links.isOpen(id))!;
    const way = { path: [], position: far.peer!.ring.state.self.position };
    const hello = {
      from: late.id,
      to: far.id,
      depth: 1,
      incarnation: late.incarnation,
      way,
    } as const;
    sim.inject(hub, late.id, encodeMessage({ type: 'relay.hello', ...hello }));
    expect(sim.runUntil(() => hub.peer!.links.isOpen(far.id), 2_000)).to.equal(true);
  });

  it('work in a ring that has a tab of release 0.9.0', () => {
    const coreOf = olderCores('20463286', ({ number }) => number === 2);
    const world = new Homes([1, 2], { coreOf });
    return world.run([{}, {}], async (a, b, hub, older) => {
      expect(relayOf(a, b)).to.be.oneOf([hub.id, older.id]);
      await a.put('key', 'value');
      expect(await older.get('key')).to.equal('value');
    });
  });

  it('are mentioned in the error of a join that gets no link', () => {
    const world = new Homes([1], { join: { ...JOIN, timeoutMs: 3_000 } });
    world.filter = (_, { type }) => !type.startsWith('relay.');
    return world.sim.drive(async () => {
      const { code, message } = await errorOf(world.joinAll(12));
      expect(code).to.equal('timeout');
      expect(message).to.match(/no direct or relayed link opened to peer-\d+/);
    });
  });
});
