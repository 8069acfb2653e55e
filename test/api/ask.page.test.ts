import { expect } from 'chai';
import { type PeerId, type Tabring, TabringError, type Value } from '../../src/index.ts';
import { codeOf, join, leaveAll } from './rings.ts';

const COUNT = { handler: 'count/1' };
const sum = (a: number, b: number): number => a + b;

async function three(): Promise<[Tabring, Tabring, Tabring]> {
  const first = await join();
  const { network } = first;
  const rings: [Tabring, Tabring, Tabring] = [
    first,
    await join({ network }),
    await join({ network }),
  ];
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
    b.handle(
      'count/1',
      (): number => {
        throw new RangeError('out of reach');
      },
      { merge: sum },
    );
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
      expect(await codeOf(ring.ask(null, { handler })), handler).to.equal('invalid-argument');
    }
    expect(await codeOf(ring.ask(null, undefined as never))).to.equal('invalid-argument');
    ring.handle('count/1', () => 1, { merge: sum });
    expect(await codeOf(ring.ask('x'.repeat(70_000), COUNT))).to.equal('invalid-argument');
    const signal = AbortSignal.abort();
    expect(await codeOf(ring.ask(null, { ...COUNT, signal }))).to.equal('aborted');
    const merge = 'sum' as unknown as typeof sum;
    expect(() => ring.handle('other/1', () => 1, { merge })).to.throw(TabringError, 'function');
    await ring.leave();
    expect(await codeOf(ring.ask(null, COUNT))).to.equal('left');
  });

  it('reject with what the merge throws', async () => {
    const rings = await three();
    const merge = (): number => {
      throw new RangeError('apples and pears');
    };
    for (const ring of rings) ring.handle('count/1', () => 1, { merge });
    const error: unknown = await rings[0].ask(null, COUNT).catch((thrown: unknown) => thrown);
    expect(error).to.be.instanceOf(TabringError);
    expect((error as TabringError).code).to.equal('handler-failed');
    expect((error as TabringError).message).to.include('apples and pears');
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
