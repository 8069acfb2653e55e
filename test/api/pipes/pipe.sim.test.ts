import { expect } from 'chai';
import type { ConnectOptions, PeerId, Pipe } from '../../../src/index.ts';
import { codeOf, drain, flood, JOIN, KIB, openPipe, readAll, simulate } from './world.ts';

const patterned = (length: number): Uint8Array =>
  new Uint8Array(length).map((_, i) => i * 31 + length);

describe('a pipe (simulated)', () => {
  it('delivers whole messages in order, in both directions, and closes after the last', async () => {
    await simulate(2, async ({ rings: [a, b] }) => {
      const messages = [0, 1, 1_024, 16 * KIB + 1, 256 * KIB, 3].map(patterned);
      const [near, far] = await openPipe(a!, b!, 'live');
      expect(far).to.include({ peer: a!.id, name: near.name, priority: 'live', isLocal: false });
      far.send(Uint8Array.of(7));
      expect((await near[Symbol.asyncIterator]().next()).value).to.deep.equal(Uint8Array.of(7));
      for (const message of messages) {
        const buffer = Buffer.from(message);
        near.send(buffer);
        buffer.fill(0);
      }
      near.close();
      expect(near.send(Uint8Array.of(1))).to.equal(false);
      expect(await Promise.all([near.closed, far.closed])).to.eql(['closed', 'closed-by-peer']);
      expect(await readAll(far)).to.deep.equal(messages);
      expect(await codeOf(far.ready)).to.equal('aborted');
      for (const end of [near, far]) expect(end.roundTripMs).to.be.within(48, 55);
    });
  });

  for (const messageBytes of [0, 256 * KIB]) {
    it(`holds little on both sides while the reader of ${messageBytes}-byte messages stops`, async () => {
      await simulate(2, async ({ simulation, rings: [a, b] }) => {
        const [near, far] = await openPipe(a!, b!);
        let sentCount = 0;
        void codeOf(async () => {
          for (; near.send(new Uint8Array(messageBytes)); await near.ready) sentCount++;
        });
        await simulation.sleep(20_000);
        expect(sentCount).to.be.within(4, messageBytes === 0 ? 4_400 : 5);
        expect(b!.snapshot().pipes![0]!.unreadBytes).to.be.at.most(1_024 * KIB);
        expect(near.queuedMs).to.be.above(15_000);
        near.close();
        expect(await readAll(far)).to.have.length(sentCount);
        expect(await near.closed).to.equal('closed');
      });
    });
  }

  it('does not wait for ever when both sides close with full queues', async () => {
    await simulate(2, async ({ simulation, rings: [a, b] }) => {
      const ends = await openPipe(a!, b!);
      for (const end of ends) void flood(end, 256 * KIB);
      await simulation.sleep(3_000);
      for (const end of ends) end.close();
      const reasons = await Promise.all(ends.map(end => end.closed));
      for (const reason of reasons) expect(reason).to.be.oneOf(['closed', 'closed-by-peer']);
    });
  });

  it('tells the reader of an abort, after the messages that had arrived', async () => {
    await simulate(2, async ({ rings: [a, b] }) => {
      const [near, far] = await openPipe(a!, b!);
      near.send(Uint8Array.of(1));
      near.send(new Uint8Array(256 * KIB));
      const ready = near.ready;
      near.abort();
      expect(await Promise.all([near.closed, far.closed])).to.eql(['aborted', 'aborted']);
      expect(await codeOf(ready)).to.equal('aborted');
      const reader = far[Symbol.asyncIterator]();
      expect((await reader.next()).value).to.deep.equal(Uint8Array.of(1));
      expect(await codeOf(reader.next())).to.equal('aborted');
    });
  });

  it('refuses bad arguments and a full queue, and stays usable', async () => {
    await simulate(2, async ({ rings: [a, b] }) => {
      const [near, far] = await openPipe(a!, b!);
      a!.accept('taken', () => {});
      const wrong = [
        () => near.send('text' as unknown as Uint8Array),
        () => near.send(new Uint8Array(256 * KIB + 1)),
        () => a!.accept('', () => {}),
        () => a!.accept('\ud800', () => {}),
        () => a!.accept('taken', () => {}),
        () => a!.accept('name', null as unknown as () => void),
        () => a!.connect(7 as unknown as PeerId, 'name'),
        () => a!.connect(b!.id, 'x'.repeat(65)),
        () => a!.connect(b!.id, 'name', { priority: 'urgent' } as unknown as ConnectOptions),
        () => a!.connect(b!.id, 'name', { timeoutMs: -1 }),
        () => a!.configure({ uploadKbps: 0 }),
      ];
      for (const call of wrong) expect(await codeOf(call), String(call)).to.eql('invalid-argument');
      let sentCount = 0;
      const overfill = (): void => {
        while (near.send(new Uint8Array(256 * KIB))) sentCount++;
      };
      expect(await codeOf(overfill)).to.equal('busy');
      near.close();
      expect(await readAll(far)).to.have.length(sentCount);
    });
  });

  it('is refused by peers without a handler, by unknown ones, and after leaving', async () => {
    await simulate(3, async ({ simulation, rings: [a, b, c] }) => {
      const bare = simulation.addPeer();
      await simulation.sleep(3_000);
      b!.accept('other', () => {});
      b!.accept('files/1', () => {})();
      for (const { id } of [a!, b!, c!, bare]) {
        expect(await codeOf(a!.connect(id, 'files/1')), id).to.equal('no-handler');
      }
      const startMs = simulation.nowMs;
      expect(await codeOf(a!.connect('nobody' as PeerId, 'other'))).to.equal('unreachable');
      expect(simulation.nowMs - startMs).to.be.below(2_000);
      expect(a!.snapshot().pipes).to.deep.equal([]);
      await a!.leave();
      expect(await codeOf(a!.connect(b!.id, 'other'))).to.equal('left');
      expect(await codeOf(() => a!.accept('other', () => {}))).to.equal('left');
    });
  });

  it('is limited to 64 a tab, and reuses the channels of ended ones', async () => {
    await simulate(3, async ({ rings: [a, b, c] }) => {
      for (const ring of [b!, c!]) ring.accept('many', () => {});
      const connect = (): Promise<Pipe> => a!.connect(b!.id, 'many');
      for (let round = 0; round < 3; round++) {
        const pipes = await Promise.all(Array.from({ length: 64 }, connect));
        expect(await codeOf(a!.connect(c!.id, 'many'))).to.equal('busy');
        expect(await codeOf(c!.connect(b!.id, 'many'))).to.equal('busy');
        for (const pipe of pipes) pipe.close();
        await Promise.all(pipes.map(pipe => pipe.closed));
      }
      expect(a!.snapshot().counters['pipe.closed']).to.equal(192);
    });
  });

  it('leaves nothing open when connecting is aborted', async () => {
    await simulate(2, async ({ simulation, rings: [a, b] }) => {
      const accepted: Pipe[] = [];
      b!.accept('slow', pipe => void accepted.push(pipe));
      const signal = a!.environment.timeout(10);
      expect(await codeOf(a!.connect(b!.id, 'slow', { signal }))).to.equal('aborted');
      await simulation.sleep(200);
      expect(await accepted[0]!.closed).to.equal('aborted');
      expect([a!.snapshot().pipes, b!.snapshot().pipes]).to.deep.equal([[], []]);
    });
  });

  it('reports the error of a handler, but not the end of its own pipe', async () => {
    const run = simulate(2, async ({ simulation, rings: [a, b] }) => {
      b!.accept('reader', readAll);
      (await a!.connect(b!.id, 'reader')).abort();
      await simulation.sleep(200);
      b!.accept('faulty', () => Promise.reject(new Error('a fault of the handler')));
      await a!.connect(b!.id, 'faulty');
    });
    expect(await run.catch((error: Error) => error.message)).to.equal('a fault of the handler');
  });

  it('is local and outside the budget within a tab and within a browser', async () => {
    await simulate(0, async ({ simulation }) => {
      const a = await simulation.join(JOIN, { browser: 'one' });
      const b = await simulation.join(JOIN, { browser: 'one' });
      a.configure({ uploadKbps: 16 });
      simulation.setBandwidth(a, { uplinkKbps: 16 });
      for (const other of [a, b]) {
        const [near, far] = await openPipe(a, other);
        const count = drain(far);
        near.send(new Uint8Array(256 * KIB));
        await simulation.sleep(1_000);
        expect([near.isLocal, far.isLocal, count.bytes]).to.deep.equal([true, true, 256 * KIB]);
      }
      const last = a.snapshot().pipes!.at(-1);
      expect(last).to.include({ peer: b.id, bytesOut: 256 * KIB, bytesIn: 0, queuedBytes: 0 });
    });
  });
});
