import { expect } from 'chai';
import type { CallOptions, PeerId, Tabring, Value } from '../../../src/index.ts';
import { queue } from '../../../src/services/queues/index.ts';
import { NETWORK } from '../../support/world.ts';
import { consuming, drained, range, until, withTabs } from './world.ts';

/** Sends one number after another. Counts the segments that the tab commits itself. */
function keepSending(ring: Tabring) {
  const counts = { sent: 0, ownCommits: 0, abortedRequests: 0 };
  const [transaction, request] = [ring.transaction.bind(ring), ring.request.bind(ring)];
  ring.transaction = (work, options) => {
    counts.ownCommits += 1;
    return transaction(work, options);
  };
  ring.request = (peer: PeerId, payload: Value, options: CallOptions) =>
    request(peer, payload, options).finally(() => {
      if (options.signal?.aborted) counts.abortedRequests += 1;
    });
  const stopping = new AbortController();
  const run = async (): Promise<void> => {
    while (!stopping.signal.aborted) {
      await queue(ring, 'jobs').send(counts.sent++, { key: ring.id });
    }
  };
  const running = run();
  const stop = (): Promise<void> => {
    stopping.abort();
    return running;
  };
  return { counts, stop };
}

describe('a lane whose consumer is killed under load', () => {
  it('gets its senders back at once, and handles each message once and in order', () =>
    withTabs(
      5,
      async ([victim, heir, ...others], sim) => {
        const consume = (ring: Tabring) =>
          queue<number>(ring, 'jobs').transact(async ({ key, body }, tx) => {
            tx.put(key, [...((await tx.get<number[]>(key)) ?? []), body]);
          });
        await consuming(sim, consume(victim));
        const standby = consume(heir);
        const senders = others.map(keepSending);
        await until(sim, () => senders.every(({ counts }) => counts.sent > 8));
        for (const { counts } of senders) counts.ownCommits = 0;
        sim.crash(victim);
        await consuming(sim, standby);
        await until(sim, () => senders.every(({ counts }) => counts.sent > 24));
        await Promise.all(senders.map(({ stop }) => stop()));
        await drained(sim, queue(heir, 'jobs'));
        for (const [i, { counts }] of senders.entries()) {
          expect(await heir.get(others[i]!.id)).to.deep.equal(range(counts.sent));
          expect(counts.abortedRequests, 'requests given up before their timeout').to.equal(1);
          expect(counts.ownCommits, 'segments that bypassed the consumer').to.be.within(1, 2);
        }
      },
      { isOneBrowser: true, network: NETWORK },
    ));
});
