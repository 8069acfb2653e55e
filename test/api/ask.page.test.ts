import { expect } from 'chai';
import { type PeerId, type Tabring, TabringError, type Value } from '../../src/index.ts';
import { expectCode, tabringErrorOf } from '../support/errors.ts';
import { join, leaveAll, pair } from './rings.ts';

const COUNT = { handler: 'count/1' };
const sum = (a: number, b: number): number => a + b;

async function three(): Promise<[Tabring, Tabring, Tabring]> {
  const [a, b] = await pair();
  const rings: [Tabring, Tabring, Tabring] = [a, b, await join({ network: a.network })];
  // Who has just joined may not be known to all.
  for (const ring of rings) while ((await ring.broadcast(null)).reached < 2);
  return rings;
}

describe('questions to all in one page', function () {
  this.timeout(30_000);
  afterEach(leaveAll);

  it('are answered by every peer, and come back as one answer', async () => {
    const rings = await three();
    for (const [i, ring] of rings.entries()) {
      const answer = (of: string, from: PeerId): number =>
        from === rings[1].id ? of.length + i : 0;
      ring.handle('count/1', answer, { merge: sum });
    }
    const broadcasts: Value[] = [];
    rings[0].on('broadcast', ({ payload }) => broadcasts.push(payload));
    const result = await rings[1].ask<number>('four', COUNT);
    expect(result).to.deep.equal({
      answer: 4 + 5 + 6,
      answered: 3,
      unanswered: 0,
      failures: [],
      unreached: [],
    });
    expect(broadcasts, 'a question is no broadcast').to.deep.equal([]);
  });

  it('go to a ring of one, too, and to handlers that answer requests', async () => {
    const ring = await join();
    ring.handle('count/1', () => 7, { merge: sum });
    expect(await ring.ask(null, COUNT)).to.deep.include({ answer: 7, answered: 1 });
    expect(await ring.request(ring.id, null, COUNT)).to.equal(7);
  });

  it('tell who has no answer, and why', async () => {
    const [a, b, c] = await three();
    a.handle('count/1', () => 1, { merge: sum });
    const fail = (): number => {
      throw new RangeError('out of reach');
    };
    b.handle('count/1', fail, { merge: sum });
    const { failures, ...result } = await a.ask(null, COUNT);
    expect(result).to.deep.equal({ answer: 1, answered: 1, unanswered: 2, unreached: [] });
    expect(failures).to.have.deep.members([
      { peer: b.id, code: 'handler-failed', message: 'out of reach' },
      { peer: c.id, code: 'no-handler', message: '' },
    ]);
  });

  it('wait for a handler that hangs for as long as they may take', async () => {
    const [a, b, c] = await three();
    for (const ring of [a, b]) ring.handle('count/1', () => 1, { merge: sum });
    c.handle('count/1', () => new Promise<number>(() => undefined), { merge: sum });
    const { answer, failures } = await a.ask(null, { ...COUNT, timeoutMs: 2_000 });
    expect(answer).to.equal(2);
    expect(failures).to.deep.equal([{ peer: c.id, code: 'timeout', message: '' }]);
  });

  it('are refused without a way to merge the answers here, and for what cannot be sent', async () => {
    const ring = await join();
    ring.handle('plain/1', () => 1);
    for (const handler of ['count/1', 'plain/1', '', 7 as unknown as string]) {
      await expectCode(ring.ask(null, { handler }), 'invalid-argument', handler);
    }
    await expectCode(ring.ask(null, undefined as never), 'invalid-argument');
    ring.handle('count/1', () => 1, { merge: sum });
    await expectCode(ring.ask('x'.repeat(70_000), COUNT), 'invalid-argument');
    const signal = AbortSignal.abort();
    await expectCode(ring.ask(null, { ...COUNT, signal }), 'aborted');
    const merge = 'sum' as unknown as typeof sum;
    expect(() => ring.handle('other/1', () => 1, { merge })).to.throw(TabringError, 'function');
    await ring.leave();
    await expectCode(ring.ask(null, COUNT), 'left');
  });

  it('reject with what the merge throws', async () => {
    const rings = await three();
    const merge = (): number => {
      throw new RangeError('apples and pears');
    };
    for (const ring of rings) ring.handle('count/1', () => 1, { merge });
    const error = await tabringErrorOf(rings[0].ask(null, COUNT));
    expect(error.code).to.equal('handler-failed');
    expect(error.message).to.include('apples and pears');
  });

  it('leave out what gets too large on its way, and say so', async () => {
    const rings = await three();
    const merge = (a: string, b: string): string => a + b;
    for (const ring of rings) ring.handle('count/1', () => 'x'.repeat(40_000), { merge });
    const result = await rings[0].ask<string>(null, COUNT);
    expect(result.answer).to.have.length(40_000);
    expect([result.answered, result.unanswered]).to.deep.equal([1, 2]);
  });
});
