import { expect } from 'chai';
import { lineageOf } from '../../../src/core/replication/lineage/lineage-tag.ts';
import { encodeMessage } from '../../../src/core/peer/protocol.ts';
import type { Tabring } from '../../../src/index.ts';
import type { PeerMessage, SimulatedPeer } from '../../../src/simulation/index.ts';
import { FORKING, World } from '../../support/world.ts';

/*
 * A receipt names the network that a batch was meant for. If the batch is applied in another one, a later delivery to
 * that network misses the receipt, and a counter gets its amount twice.
 */

type Exchange = Extract<PeerMessage, { type: 'lineage.exchange' }>;

/**
 * Bob and Cem continue apart, and then meet. Cem's peer delivers a change to Bob's, and waits for the answer to its read
 * of the changed key. The test has that answer, and all batches that Cem's peer sends.
 */
function duringDelivery(test: (story: Story) => Promise<void>): Promise<void> {
  const batches: Exchange[] = [];
  let held: { contact: SimulatedPeer; sender: SimulatedPeer; answer: PeerMessage } | undefined;
  const world: World = new World({
    join: FORKING,
    tamper(contact, to, message) {
      if (message.type === 'lineage.exchange') batches.push(message);
      const isAwaited =
        message.type === 'lineage.exchangeOk' && batches.at(-1)?.reads.includes('note');
      if (held || !isAwaited) return message;
      held = { contact, sender: world.sim.hosts.get(to)!, answer: message };
      return null;
    },
  });
  const { sim } = world;
  const story = async (): Promise<void> => {
    const [ann, dia, bob, cem] = await world.joinAll(4);
    await sim.sleep(10_000);
    world.cut(bob, cem);
    for (const ring of [bob, cem]) {
      await world.until(() => ring.missing?.canContinue);
      await ring.continueWithout();
    }
    await cem.put('note', 'Cem');
    sim.partition([[ann.id, dia.id]]);
    await world.until(() => held, 120_000);
    await test({ world, ann, bob, batches, ...held! });
  };
  return sim.drive(story, { withinMs: 900_000 });
}

type Story = {
  readonly world: World;
  readonly ann: Tabring;
  readonly bob: Tabring;
  readonly contact: SimulatedPeer;
  readonly sender: SimulatedPeer;
  readonly answer: PeerMessage;
  readonly batches: readonly Exchange[];
};

describe('a delivery to a contact in another network (simulated)', function () {
  this.timeout(60_000);

  it('goes on with the next batch when the contact answers', () =>
    duringDelivery(async ({ world: { sim }, contact, sender, answer, batches }) => {
      const count = batches.length;
      sim.inject(sender, contact.id, encodeMessage(answer));
      await sim.sleep(50);
      expect(batches.length).to.be.above(count);
    }));

  it('sends no further batch once the contact has named a third network as its own', () =>
    duringDelivery(async ({ world: { sim }, ann, contact, sender, answer, batches }) => {
      const count = batches.length;
      const of = lineageOf(sim.tabOf(ann).peer!.ring.state.terms!);
      sim.inject(sender, contact.id, encodeMessage({ type: 'lineage.ask', of, size: 1 }));
      sim.inject(sender, contact.id, encodeMessage(answer));
      await sim.sleep(50);
      expect(batches.slice(count)).to.deep.equal([]);
    }));

  it('has a late batch refused after the contact has merged into a third network', () =>
    duringDelivery(async ({ world, ann, bob, contact, sender, batches }) => {
      const { sim } = world;
      const late = batches.at(-1)!;
      sim.partition([[sender.id]]);
      await world.until(() => bob.lineage.id === ann.lineage.id, 120_000);
      expect(sim.tabOf(bob).id).to.equal(contact.id);
      const refusals = (): number => contact.peer!.counters.get('lineage.otherLineage') ?? 0;
      const before = refusals();
      // A peer drops messages from peers without a link, and it does not check who has sent a batch.
      sim.inject(contact, ann.id, encodeMessage(late));
      expect(refusals()).to.equal(before + 1);
    }));
});
