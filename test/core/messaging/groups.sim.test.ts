import { expect } from 'chai';
import type { Id } from '../../../src/core/kernel/identifier.ts';
import { groupPoints } from '../../../src/core/messaging/group-keeper.ts';
import { encodeMessage } from '../../../src/core/peer/protocol.ts';
import type {
  PeerOp,
  PeerResult,
  SimulatedPeer,
  Simulation,
} from '../../../src/simulation/index.ts';
import { anyone, AUTO, bytes, overlay, settle } from '../scenario/helpers.ts';
import { isLong, seedsTo } from '../../support/scale.ts';
import { begin, grow, Received, typeOf } from './helpers.ts';

const GROUP = 'room-7';
const JOIN: PeerOp = { type: 'groupJoin', group: GROUP };
const LEAVE: PeerOp = { type: 'groupLeave', group: GROUP };

/** After so long a keeper asks no other for members. */
const KNOWN_MS = 31_000;

function publish(said: string): PeerOp {
  return { type: 'groupPublish', group: GROUP, payload: bytes(said) };
}

function published(result: PeerResult | null): Extract<PeerResult, { type: 'published' }> {
  if (result?.type !== 'published') throw new Error(`a publication ended as ${result?.type}`);
  return result;
}

function join(sim: Simulation, hosts: readonly SimulatedPeer[]): void {
  for (const host of hosts) expect(sim.await(host, JOIN).type).to.equal('delivered');
}

/** Peers that keep the members of the group. */
function keepers(sim: Simulation): SimulatedPeer[] {
  const points = groupPoints(GROUP, sim.members[0]!.peer!.ring.state.terms!.degree);
  return sim.members.filter(host =>
    points.some(point => host.peer!.ring.state.isResponsible(point)),
  );
}

function recordCount({ peer }: SimulatedPeer): number {
  return peer!.messaging.groupKeeper.recordCount;
}

/**
 * A merge has put two peers between a point of the group and its former keeper. `handOver` delivers the message in which
 * the former keeper gives a member to its new predecessor, which is not the new keeper.
 */
function afterMerge() {
  const sim = overlay({ seed: 1, config: { hasRelays: false } });
  const [point] = groupPoints(GROUP, 4);
  const peerAt = (offset: number): SimulatedPeer => {
    const host = sim.addPeer({ ...AUTO, position: (point! + offset) as Id });
    sim.run(1_000);
    return host;
  };
  const [member, keeper, between, former] = [peerAt(-10), peerAt(10), peerAt(20), peerAt(30)];
  const { self } = member.peer!.ring.state;
  const records = {
    type: 'group.records' as const,
    group: GROUP,
    refs: [self],
    from: self.position,
  };
  const handOver = (): void => sim.inject(between, former.id, encodeMessage(records));
  expect(recordCount(keeper)).to.equal(0);
  return { sim, keeper, between, handOver };
}

/**
 * Goal: what is published to a group arrives once at every member, and at nobody else, whichever
 * keepers crash; the publisher learns who has it. Method: whole peers, simulated.
 */
describe('groups (simulated)', function () {
  this.timeout(120_000);

  for (const seed of seedsTo(3)) {
    it(`deliver a publication once to every other member, and to no other peer (seed ${seed})`, () => {
      const sim = grow(16, { seed });
      const members = sim.random.sample(sim.members, 6);
      join(sim, members);
      const received = new Received(sim);
      for (const from of sim.members) {
        received.publications.length = 0;
        const expected = members.filter(host => host !== from).map(({ id }) => id);
        const result = published(sim.await(from, publish(from.id)));
        expect(result).to.deep.equal({
          type: 'published',
          delivered: expected.length,
          undelivered: [],
        });
        expect(received.publications.map(({ by }) => by)).to.have.members(expected);
        for (const one of received.publications) {
          expect([one.group, one.from, one.text]).to.deep.equal([GROUP, from.id, from.id]);
        }
      }
    });

    it(`deliver to every member at any time after two keepers have crashed (seed ${seed})`, () => {
      const sim = grow(20, { seed, config: { hasReplicas: isLong } });
      const crashing = sim.random.sample(keepers(sim), 2);
      const members = sim.random.sample(
        sim.members.filter(host => !crashing.includes(host)),
        5,
      );
      join(sim, members);
      const received = new Received(sim);
      const publisher = sim.members.find(
        host => !members.includes(host) && !crashing.includes(host),
      )!;
      for (const keeper of crashing) sim.crash(keeper);
      for (let i = 0; i < 8; i++) {
        const call = begin(sim, publisher, publish(`number ${i}`));
        sim.run(i < 4 ? 1_500 : 12_000);
        if (i < 4) continue;
        expect(published(call.result)).to.deep.include({ delivered: 5, undelivered: [] });
      }
      sim.run(12_000);
      for (let i = 0; i < 8; i++) {
        const by = received.publications.filter(({ text }) => text === `number ${i}`);
        expect(
          by.map(one => one.by),
          `publication ${i}`,
        ).to.have.members(members.map(({ id }) => id));
      }
    });

    for (const how of ['leave', 'crash'] as const) {
      it(`find their members at once after all keepers ${how} (seed ${seed})`, () => {
        const sim = grow(16, { seed });
        const going = keepers(sim);
        const [publisher, ...members] = sim.members.filter(host => !going.includes(host));
        const ids = members.slice(0, 3).map(({ id }) => id);
        join(sim, members.slice(0, 3));
        const received = new Received(sim);

        for (const keeper of going) sim[how](keeper);
        sim.run(4_000);
        const listing = begin(sim, publisher!, { type: 'groupMembers', group: GROUP });
        const result = sim.await(publisher!, publish('after the lesson'));
        sim.run(1_000);

        expect(result).to.deep.equal({ type: 'published', delivered: 3, undelivered: [] });
        expect(received.publications.map(({ by }) => by)).to.have.members(ids);
        expect(listing.result).to.deep.equal({ type: 'listed', members: ids.toSorted() });
      });
    }

    it(`keep their members while other peers join and leave the ring (seed ${seed})`, () => {
      const sim = grow(12, { seed, config: { hasReplicas: isLong } });
      const members = sim.random.sample(sim.members, 4);
      join(sim, members);
      const received = new Received(sim);
      for (let i = 0; i < 6; i++) {
        sim.addPeer(AUTO);
        settle(sim);
        const leaver = sim.members.find(host => !members.includes(host));
        if (i % 2 === 0) sim.leave(leaver!);
        settle(sim);
        const from = sim.members.find(host => !members.includes(host))!;
        const result = published(sim.await(from, publish(`number ${i}`)));
        expect(result).to.deep.include({ delivered: 4, undelivered: [] });
      }
      expect(received.publications).to.have.length(24);
    });

    it(`report a crashed member as undelivered until its membership expires (seed ${seed})`, () => {
      const sim = grow(12, { seed, config: { hasReplicas: isLong } });
      const members = sim.random.sample(sim.members, 4);
      join(sim, members);
      const [crashed, ...staying] = members;
      sim.crash(crashed!);
      const from = sim.members.find(host => !members.includes(host))!;
      const first = published(sim.await(from, publish('one')));
      expect(first).to.deep.include({ delivered: 3, undelivered: [crashed!.id] });
      sim.run(70_000); // Keepers that did not notice have forgotten it by now.
      const second = published(sim.await(from, publish('two')));
      expect(second).to.deep.include({ delivered: staying.length, undelivered: [] });
    });
  }

  it('stop delivering to a member as soon as it leaves, and resume when it rejoins', () => {
    const sim = grow(10, { seed: 5 });
    const [a, b, from] = sim.random.sample(sim.members, 3);
    join(sim, [a!, b!]);
    const received = new Received(sim);
    expect(sim.await(a!, LEAVE).type).to.equal('delivered');
    expect(published(sim.await(from!, publish('one'))).delivered).to.equal(1);
    join(sim, [a!]);
    expect(published(sim.await(from!, publish('two'))).delivered).to.equal(2);
    const texts = received.publications.map(({ by, text }) => `${by} ${text}`);
    expect(texts).to.have.members([`${b!.id} one`, `${a!.id} two`, `${b!.id} two`]);
  });

  it('name a member that has restarted, until it joins again', () => {
    const sim = grow(10, { seed: 5 });
    const [member, from] = sim.members.filter(host => !keepers(sim).includes(host));
    join(sim, [member!]);
    sim.restart(member!);
    settle(sim);

    for (let i = 0; i < 8; i++) {
      expect(published(sim.await(from!, publish('early'))).undelivered).to.eql([member!.id]);
    }

    join(sim, [member!]);
    const result = sim.await(from!, publish('late'));
    expect(result).to.deep.equal({ type: 'published', delivered: 1, undelivered: [] });
  });

  it('deliver publications in order if each is awaited', () => {
    const sim = grow(10, { seed: 6 });
    const [member, from] = sim.random.sample(sim.members, 2);
    join(sim, [member!]);
    const received = new Received(sim);
    const texts = Array.from({ length: 20 }, (_, i) => `number ${i}`);
    for (const text of texts) sim.await(from!, publish(text));
    expect(received.publications.map(({ text }) => text)).to.deep.equal(texts);
  });

  it('deliver nothing if they have no members, or only the publisher', () => {
    const sim = grow(5, { seed: 7 });
    expect(published(sim.await(anyone(sim), publish('x'))).delivered).to.equal(0);
    const alone = grow(1, { seed: 8 });
    const host = anyone(alone);
    join(alone, [host]);
    const received = new Received(alone);
    expect(published(alone.await(host, publish('x'))).delivered).to.equal(0);
    expect(received.publications).to.deep.equal([]);
  });

  it('deliver a burst of 400 publications to every member', () => {
    const sim = grow(5, { seed: 11, hasCodec: false });
    const [from, ...members] = sim.members;
    join(sim, members);
    const received = new Received(sim);
    const calls = Array.from({ length: 400 }, (_, i) => begin(sim, from!, publish(`number ${i}`)));
    sim.run(10_000);
    for (const { result } of calls) {
      expect(published(result)).to.deep.include({ delivered: members.length, undelivered: [] });
    }
    expect(received.publications).to.have.length(400 * members.length);
  });

  for (const seed of seedsTo(3)) {
    it(`deliver to a paused member again after it resumes (seed ${seed})`, () => {
      const sim = grow(10, { seed, hasCodec: false });
      const members = sim.random.sample(sim.members, 3);
      join(sim, members);
      const from = sim.members.find(host => !members.includes(host))!;
      sim.run(KNOWN_MS);
      sim.pause(members[0]!, 4_500);
      for (let i = 0; i < 8; i++) begin(sim, from, publish('while it sleeps'));
      sim.run(8_000);
      for (let i = 0; i < 8; i++) {
        expect(published(sim.await(from, publish('awake'))).delivered).to.equal(3);
      }
    });
  }

  for (const seed of seedsTo(3)) {
    for (const sleepMs of [4_500, 20_000]) {
      it(`reach or name a member during and after a sleep of ${sleepMs} ms (seed ${seed})`, () => {
        const sim = grow(8, { seed, hasCodec: false });
        // The sleeper's successor becomes a new keeper, which must hear of the sleeper from the others.
        const [sleeper] = keepers(sim);
        const [other, from] = sim.members.filter(host => host !== sleeper);
        join(sim, [sleeper!, other!]);
        sim.run(KNOWN_MS);
        const received = new Received(sim);

        sim.pause(sleeper!, sleepMs);
        const calls = Array.from({ length: (sleepMs + 3_000) / 250 }, (_, i) => {
          const call = begin(sim, from!, publish(`number ${i}`));
          sim.run(250);
          return call;
        });
        sim.run(15_000);

        const heard = received.publications.filter(({ by }) => by === sleeper!.id);
        const missed = calls.filter((_, i) => !heard.some(({ text }) => text === `number ${i}`));
        const unnamed = missed.filter(
          ({ result }) => !published(result).undelivered.includes(sleeper!.id),
        );
        expect(unnamed).to.have.length(0);
        expect(published(sim.await(from!, publish('awake')))).to.deep.include({
          delivered: 2,
          undelivered: [],
        });
      });
    }
  }

  for (const seed of seedsTo(3)) {
    it(`deliver to the members of both sides after a network partition heals (seed ${seed})`, () => {
      const sim = grow(12, { seed, hasCodec: false, config: { hasReplicas: isLong } });
      const groups = [sim.members.slice(0, 3), sim.members.slice(3)];
      join(sim, [groups[0]![0]!, groups[1]![0]!]);
      sim.partition(groups.map(group => group.map(({ id }) => id)));
      sim.run(120_000); // Either side has forgotten the members of the other.
      sim.heal();
      settle(sim);
      sim.run(5_000);
      for (const [i, from] of sim.members.entries()) {
        const others = i === 0 || i === 3 ? 1 : 2;
        expect(published(sim.await(from, publish('to both'))).delivered, from.id).to.equal(others);
      }
    });
  }

  it('forward handed-over members to a keeper that is beyond the predecessor', () => {
    const { sim, keeper, handOver } = afterMerge();
    handOver();
    sim.run(1_000);
    expect(recordCount(keeper)).to.equal(1);
  });

  it('forward handed-over members once the link to the predecessor has reopened', () => {
    const { sim, keeper, between, handOver } = afterMerge();
    sim.dropLink(between, keeper);
    expect(sim.runUntil(() => !between.peer!.links.isOpen(keeper.id), 1_000)).to.equal(true);
    expect(between.peer!.ring.state.pred.peer).to.equal(keeper.id);
    handOver();
    expect(sim.runUntil(() => between.peer!.links.isOpen(keeper.id), 10_000)).to.equal(true);
    sim.run(1_000);
    expect(recordCount(keeper)).to.equal(1);
  });

  it('keep a member that has rejoined when its earlier leave request is retried', () => {
    let isLost = false;
    const sim = grow(8, {
      seed: 12,
      hasCodec: false,
      // The router asks again then, when the member has long joined anew.
      tamper: (_, __, message) => {
        if (isLost || typeOf(message) !== 'group.leaveOk') return message;
        isLost = true;
        return null;
      },
    });
    const [member, other, from] = sim.random.sample(sim.members, 3);
    join(sim, [member!, other!]);
    sim.run(KNOWN_MS);
    begin(sim, member!, LEAVE);
    join(sim, [member!]);
    sim.run(2_000);
    expect(isLost).to.equal(true);
    for (let i = 0; i < 8; i++) {
      expect(published(sim.await(from!, publish('again'))).delivered).to.equal(2);
    }
  });

  it('deliver through other keepers when one keeper is at its group limit', () => {
    const groupKeeper = { groupCountMax: 3 };
    const sim = grow(6, { seed: 13, hasCodec: false, config: { messaging: { groupKeeper } } });
    const [member, from] = sim.random.sample(sim.members, 2);
    for (let i = 0; i < 8; i++) {
      const group = `room ${i}`;
      if (sim.await(member!, { type: 'groupJoin', group }).type !== 'delivered') continue;
      for (let j = 0; j < 6; j++) {
        const op = { type: 'groupPublish', group, payload: bytes('x') } as const;
        expect(published(sim.await(from!, op)).delivered, group).to.equal(1);
      }
    }
  });

  it('refuse a join with busy above the limits for members and groups', () => {
    const sim = grow(6, {
      seed: 9,
      config: {
        messaging: { groupKeeper: { recordCountMax: 2 }, groups: { ownCountMax: 2 } },
      },
    });
    const results = sim.members.map(host => sim.await(host, JOIN));
    const refused = results.filter(
      result => result.type === 'mailFailed' && result.reason === 'busy',
    );
    expect(refused.length, 'members that no keeper had room for').to.be.above(0);
    for (const { peer } of sim.members) {
      expect(peer!.messaging.groupKeeper.recordCount).to.be.at.most(2);
    }
    const host = anyone(sim);
    const names = ['one', 'two', 'three'];
    const own = names.map(group => sim.await(host, { type: 'groupJoin', group }));
    expect(own.at(-1)).to.deep.include({ type: 'mailFailed', reason: 'busy' });
  });

  it('are forgotten after all their members have crashed', () => {
    const sim = grow(8, { seed: 10 });
    const members = sim.random.sample(sim.members, 3);
    join(sim, members);
    for (const member of members) sim.crash(member);
    sim.run(90_000);
    for (const { peer } of sim.members) {
      expect(peer!.messaging.groupKeeper.recordCount).to.equal(0);
    }
  });
});
