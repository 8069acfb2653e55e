import { expect } from 'chai';
import {
  FIRST_SLOT,
  HandmadeReplicas,
  slotRecord,
  versionOf,
  viewOf,
} from '../replication/handmade-replicas.ts';
import {
  acknowledge,
  KEY,
  manager,
  over4,
  OWNERS,
  prepared,
  traces,
  value,
  vote,
} from './handmade-manager.ts';

/** What the home is asked to accept, by the manager’s own ballot: a majority accepts it. */
function accept(world: HandmadeReplicas, owners = ['A', 'B']): boolean[] {
  world.run(1);
  return owners.map(owner => {
    const { payload, answer } = world.waitFor(owner, 'transaction.accept');
    expect(payload.end.ballot).to.equal(null);
    const replicas = [OWNERS.indexOf(owner)];
    answer({ type: 'transaction.acceptOk', promised: null, epoch: 3, replicas, newer: [] });
    return payload.end.outcome.isCommitted;
  });
}

describe('TransactionManager', () => {
  it('sends the prepare to all owners at once, and commits when all vote yes', () => {
    const world = manager();
    const call = world.commit('X', [over4]);
    const prepare = prepared(world);
    expect(prepare.values).to.deep.equal([{ item: 0, value }]);
    expect(prepare.plan.items).to.deep.equal([{ key: KEY, op: 'write', base: 4, group: 0 }]);
    vote(world, prepare, [4, 4]);
    expect(call.result).to.equal(null);
    vote(world, prepare, [undefined, undefined, 3]);
    const versions = [versionOf(5, 'X')];
    expect(call.result).to.deep.equal({ type: 'committed', id: prepare.id, versions });
  });

  it('waits only once for a silent owner without a link, and again after it has voted', () => {
    const world = manager();
    world.gone.add('C');
    const commitWithoutC = (base: number) => {
      const call = world.commit('X', [{ ...over4, base }]);
      const prepare = prepared(world);
      vote(world, prepare, [base, base]);
      const isAwaited = world.takeAll('C', 'transaction.accept').length === 0;
      accept(world);
      expect(call.result?.type).to.equal('committed');
      world.takeAll('C', 'transaction.accept');
      world.takeAll('C', 'transaction.prepare');
      return { prepare, isAwaited };
    };
    expect(commitWithoutC(4).isAwaited).to.equal(true);
    const { prepare, isAwaited } = commitWithoutC(5);
    expect(isAwaited).to.equal(false);
    vote(world, prepare, [undefined, undefined, 5]);
    expect(commitWithoutC(6).isAwaited).to.equal(true);
  });

  it('aborts at once when a majority votes no', () => {
    const world = manager();
    const call = world.commit('X', [over4]);
    const prepare = prepared(world);
    vote(world, prepare, [null]);
    expect(call.result).to.equal(null);
    vote(world, prepare, [undefined, null]);
    expect(call.result).to.deep.equal({ type: 'conflict', id: prepare.id, isMixed: false });
  });

  it('asks the home to accept the outcome of the majority when the votes differ', () => {
    const world = manager();
    const call = world.commit('X', [over4]);
    vote(world, prepared(world), [4, 4, null]);
    expect(call.result, 'others may hear only one yes').to.equal(null);
    expect(accept(world)).to.deep.equal([true, true]);
    expect(call.result?.type).to.equal('committed');
  });

  it('asks the owners that voted yes to withdraw when half have voted no', () => {
    const view = viewOf(3, 'A B C D');
    const world = new HandmadeReplicas({ degree: 4 }).add('X', { slots: [slotRecord(0, view)] });
    const call = world.commit('X', [{ ...over4, key: world.keyIn(0) }]);
    const { id } = world.take('A', 'transaction.prepare').payload;
    for (const [replica, owner] of ['A', 'B', 'C', 'D'].entries()) {
      const counter = replica < 2 ? null : 4;
      const votes = [{ item: 0, replicas: [replica], counter }];
      world.throwAt('X', { type: 'transaction.vote', id, votes }, owner);
    }
    expect(world.takeAll('A', 'transaction.withdraw')).to.deep.equal([]);
    expect(world.takeAll('C', 'transaction.withdraw')).to.have.length(1);
    expect(call.result).to.equal(null);
    const votes = [{ item: 0, replicas: [2], counter: null }];
    world.throwAt('X', { type: 'transaction.vote', id, votes }, 'C');
    expect(call.result?.type).to.equal('conflict');
  });

  it('waits briefly for the last vote, but not for an owner that is gone', () => {
    const timeOf = (isGone: boolean): number => {
      const world = manager();
      if (isGone) world.add('C').crash('C');
      const call = world.commit('X', [over4]);
      const sinceMs = world.nowMs;
      vote(world, prepared(world), [4, 4]);
      accept(world);
      expect(call.result?.type).to.equal('committed');
      return world.nowMs - sinceMs;
    };
    expect(timeOf(true)).to.be.below(5);
    expect(timeOf(false)).to.be.within(20, 60);
  });

  it('leads with its own ballot when the home has promised a higher one', () => {
    const world = manager();
    const call = world.commit('X', [over4]);
    vote(world, prepared(world), [4, 4, null]);
    const ballot = { counter: 3, peer: 'B' as never, incarnation: 1 };
    for (const owner of OWNERS) {
      const { answer } = world.waitFor(owner, 'transaction.accept');
      answer({ type: 'transaction.acceptOk', promised: ballot, epoch: 0, replicas: [], newer: [] });
    }
    expect(world.waitFor('A', 'transaction.claim').payload.ballot.peer).to.equal('X');
    expect(call.result).to.equal(null);
  });

  it('repeats the prepare with backoff to owners that have not voted', () => {
    const world = manager();
    world.commit('X', [over4], { timeoutMs: 10_000 });
    vote(world, prepared(world), [4]);
    world.run(310);
    expect(OWNERS.map(peer => world.takeAll(peer, 'transaction.prepare').length)).to.deep.equal([
      0, 1, 1,
    ]);
    world.run(310);
    expect(world.takeAll('B', 'transaction.prepare')).to.deep.equal([]);
    world.run(400);
    expect(world.takeAll('B', 'transaction.prepare')).to.have.length(1);
  });

  it('claims a transaction whose votes are overdue, instead of aborting it alone', () => {
    const world = manager();
    const call = world.commit('X', [over4], { timeoutMs: 4_000 });
    vote(world, prepared(world), [4]);
    world.waitFor('A', 'transaction.claim');
    expect(call.result).to.equal(null);
  });

  it('reports unknown, and the peers to ask later, when no owner answers', () => {
    const world = manager();
    const call = world.commit('X', [over4], { timeoutMs: 2_000 });
    const { id } = prepared(world);
    world.run(2_200);
    expect(call.result).to.deep.equal({ type: 'unknown', id, managers: ['A', 'B', 'C'] });
  });

  it('reports unknown and stops when the owners have already settled the transaction', () => {
    const world = manager();
    const call = world.commit('X', [over4], { timeoutMs: 10_000 });
    const { id } = prepared(world);
    expect(world.transactions('X').manager.isIdle).to.equal(false);
    world.waitFor('A', 'transaction.claim').answer({ type: 'transaction.settled' });
    expect(call.result).to.deep.equal({ type: 'unknown', id, managers: ['A', 'B', 'C'] });
    expect(world.transactions('X').manager.isIdle).to.equal(true);
    world.run(5_000);
    expect(world.takeAll('A', 'transaction.claim'), 'more of it').to.deep.equal([]);
  });

  it('reports a later transaction as settled once the owners have settled the earlier one', () => {
    const world = manager();
    world.commit('X', [over4], { timeoutMs: 10_000 });
    prepared(world);
    world.commit('X', [{ ...over4, key: world.keyIn(0, 1) }]);
    const second = prepared(world);
    vote(world, second, [4, 4, 4]);
    acknowledge(world);
    const question = { type: 'transaction.ask', id: second.id } as const;
    expect(world.ask('X', question, 'transaction.resolveOk').outcome).to.equal(null);
    world.waitFor('A', 'transaction.claim').answer({ type: 'transaction.settled' });
    world.ask('X', question, 'transaction.settled');
  });

  it('adopts a newer view from a participant, and claims the transaction there at once', () => {
    const world = manager();
    world.commit('X', [over4]);
    const { id } = prepared(world);
    const view = viewOf(4, 'A B D', [1, 1, 4]);
    const newer = [{ slots: FIRST_SLOT, view }];
    world.throwAt('X', { type: 'transaction.moved', id, newer }, 'A');
    world.run(1);
    expect(world.takeAll('D', 'transaction.claim'), 'who owns it now').to.have.length(1);
    expect(world.epoch('X', 0)).to.equal(4);
  });

  it('ignores votes for ended or unknown transactions, and for cells of other owners', () => {
    const world = manager();
    const call = world.commit('X', [over4]);
    const prepare = prepared(world);
    const { id } = prepare;
    vote(world, { id: { ...id, counter: 99 } }, [4, 4, 4]);
    const votes = [{ item: 0, replicas: [0, 1, 2], counter: 4 }];
    world.throwAt('X', { type: 'transaction.vote', id, votes }, 'A');
    expect(call.result).to.equal(null);
    vote(world, prepare, [undefined, null, null]);
    vote(world, prepare, [4, 4, 4]);
    expect(call.result?.type).to.equal('conflict');
    expect(traces(world)).to.have.length(1);
  });
});
