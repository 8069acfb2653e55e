import { expect } from 'chai';
import type { Plan, TransactionId } from '../../../src/core/replication/locks/plan.ts';
import { SettledLedger } from '../../../src/core/transaction/ledger.ts';
import { restoredStubs } from '../../support/stubs.ts';
import { AUTO, grow, settle } from '../scenario/helpers.ts';
import { firstOwner, HandmadeReplicas, viewOf } from '../replication/handmade-replicas.ts';
import { formerPlanOf, partOf } from './former/handmade-former.ts';
import { idOf, outcomeOf, planOf, prepareOf } from './handmade-plans.ts';

const VIEW = viewOf(3, 'X B C');
const empty = new HandmadeReplicas();

/** Writes the first or another key of the slot that X has a cell of. */
function plan(index = 0): Plan {
  return { ...planOf([VIEW], [{ key: empty.keyIn(0, index) }]), home: 0 };
}

function abortAndForget(world: HandmadeReplicas, id: TransactionId): void {
  world.ask('X', { type: 'transaction.decide', id, outcome: outcomeOf(plan(), id, null) });
  const of = { manager: id.manager, incarnation: 1, floor: 2, settled: [] };
  world.ask('X', { type: 'transaction.forget', of });
}

describe('Orphans', () => {
  const stubs = restoredStubs();

  it('learns that an earlier run of a peer is over from a link that opened before the join', () => {
    const sim = grow(1, { seed: 1, slotCount: 4 });
    const contact = sim.livePeers[0]!;
    const former = { ...idOf(1), manager: contact.id, incarnation: contact.incarnation };
    const ledgers = new Set<SettledLedger>();
    const { meet } = SettledLedger.prototype;
    sim.crash(contact);
    stubs.replace(SettledLedger.prototype, 'meet', function (this: SettledLedger, run) {
      ledgers.add(this);
      meet.call(this, run);
    });
    sim.restart(contact);
    settle(sim);
    sim.addPeer(AUTO);
    settle(sim);
    expect([...ledgers].map(ledger => ledger.isFormer(former))).to.deep.equal([true, true]);
  });

  it('makes a restarted manager claim a transaction of its earlier run', () => {
    const world = firstOwner(VIEW).add('M');
    world.throwAt('X', prepareOf(idOf(1), plan()), 'M');
    world.restart('M');
    const { from, payload } = world.waitFor('B', 'transaction.claim');
    expect([from, payload.id]).to.deep.equal(['M', idOf(1)]);
  });

  it('does not count the age of a lock from the store as commit time', () => {
    const world = firstOwner(VIEW);
    const id = idOf(1);
    world.restart('X', [], partOf(id, plan()));
    abortAndForget(world, id);
    world.throwAt('X', prepareOf(idOf(2), plan(1)), 'M');
    expect(world.waitFor('M', 'transaction.resolve').payload.id).to.deep.equal(idOf(2));
  });

  it('forwards the outcome soon if the manager does not answer, however slow commits have been', () => {
    const world = firstOwner(VIEW);
    const decide = (counter: number): void => {
      const id = idOf(counter);
      const outcome = outcomeOf(plan(), id, null);
      world.ask('X', { type: 'transaction.decide', id, outcome, plan: plan() });
    };
    for (const counter of [1, 2]) {
      world.throwAt('X', prepareOf(idOf(counter), plan()), 'M');
      world.run(counter === 1 ? 3_900 : 0);
      decide(counter);
    }
    world.waitFor('M', 'transaction.resolve').answer(null);
    const { payload } = world.waitFor('B', 'transaction.decide');
    expect(payload.id.manager).to.equal('M');
  });

  it('takes over soon from a silent manager without a link, however slow commits have been', () => {
    const world = firstOwner(VIEW);
    const id = idOf(1);
    world.throwAt('X', prepareOf(id, plan()), 'M');
    world.run(2_000);
    abortAndForget(world, id);
    world.throwAt('X', prepareOf(idOf(2), plan(1)), 'M');
    world.gone.add(id.manager);
    world.run(9_000);
    expect(world.waitFor('B', 'transaction.claim').payload.id).to.deep.equal(idOf(2));
  });

  it('asks the managers of a transaction of an earlier release, and leads by its rules if none answers', () => {
    const items = [{ key: empty.keyIn(0), group: 1 }, { key: empty.keyIn(1) }];
    const former = formerPlanOf([viewOf(3, 'D E F'), VIEW], items);
    const world = firstOwner(VIEW);
    world.restart('X', [], partOf(idOf(1), former));
    for (const manager of ['D', 'E', 'F']) {
      const asked = world.waitFor(manager, 'transaction.resolve');
      expect(world.takeAll('D', 'transaction.lead')).to.deep.equal([]);
      asked.answer(null);
    }
    const { payload } = world.waitFor('D', 'transaction.lead');
    expect(payload.plan).to.deep.equal(former);
    expect(world.questions.map(({ payload }) => payload.type)).to.not.include('transaction.claim');
  });
});
