// Goal: what saves a round trip beside a vault costs no guarantee. Method: each short cut meets the fault that would make it
// wrong: a later term, a vote that is lost or not stored, and a runner that was replaced.
import { expect } from 'chai';
import { encode } from '../../../src/core/kernel/codec.ts';
import type { PeerMessage } from '../../../src/core/peer/protocol.ts';
import type { Tabring } from '../../../src/index.ts';
import { parseTabFrame, type TabFrame } from '../../../src/runtime/vault/frames.ts';
import type { Attendee } from '../../../src/runtime/vault/server/vault-server.ts';
import {
  VaultConnection,
  type ConnectionSite,
} from '../../../src/runtime/vault/vault-connection.ts';
import { collection, outbox } from '../../../src/services/collections/index.ts';
import type { PartitionStore } from '../../../src/services/collections/support/store.ts';
import { SimulatedVault } from '../../../src/simulation/world/simulated-vault.ts';
import { codeOf, DELAY_MS, HOME, inHome, isRunner, type Home } from './home.ts';

const typeOf = (message: PeerMessage): string =>
  ('payload' in message ? message.payload : message).type;

/** Lists the types of the messages that peers send from now on. */
function messagesIn({ sim }: Home): string[] {
  const types: string[] = [];
  sim.onSend.push((_, message) => void types.push(typeOf(message)));
  return types;
}

/** A home in which `faults.lostCount` further votes get lost. */
function withLostVotes(work: (home: Home, faults: { lostCount: number }) => Promise<void>) {
  return async (): Promise<void> => {
    const faults = { lostCount: 0 };
    const tamper = (_: unknown, __: unknown, message: PeerMessage): PeerMessage | null => {
      if (typeOf(message) !== 'transaction.vote' || faults.lostCount === 0) return message;
      faults.lostCount -= 1;
      return null;
    };
    await inHome(home => work(home, faults), { tamper })();
  };
}

/** Ann's tab keeps running, but reaches neither the server nor Bob, who becomes the runner. */
async function replace({ sim }: Home, ann: Tabring, bob: Tabring): Promise<void> {
  sim.partition([[ann.id], [bob.id]]);
  sim.vault.cutOff.add(ann.id);
  sim.pause(ann, 10_000);
  await sim.sleep(10_001);
  expect([ann, bob].map(isRunner), 'both take themselves for the runner').to.eql([true, true]);
}

describe('an early `open`', () => {
  it(
    'brings the records with the election',
    inHome(async home => {
      const ann = await home.open();
      await ann.put('k', 1);
      await home.night(ann);

      const { server } = home.sim.vault;
      const [receive, frames] = [server.receive.bind(server), [] as TabFrame[]];
      server.receive = (tab, frame) => (frames.push(frame), receive(tab, frame));
      expect(await (await home.open({}, ann)).get('k')).to.equal(1);

      const reads = frames.filter(({ type }) => type === 'open' || type === 'read');
      expect(reads).to.have.length(1);
      expect(reads[0]).to.include({ isEarly: true });
    }),
  );

  it(
    'is repeated at a server that knows neither of its fields',
    inHome(async home => {
      const ann = await home.open();
      await ann.put('k', 1);
      await home.night(ann);

      const { server } = home.sim.vault;
      const receive = server.receive.bind(server);
      server.receive = (tab, frame) =>
        receive(
          tab,
          frame.type === 'open' ? { type: 'open', id: frame.id, term: frame.term } : frame,
        );
      expect(await home.readAlone('k')).to.eql([1]);
      expect(home.problems).to.eql([]);
    }),
  );

  it('is not believed in another term', async () => {
    const { log, server } = new SimulatedVault(() => 0);
    log.records = [new Uint8Array(40)];
    const token = new Uint8Array(32);
    const connect: ConnectionSite['connect'] = ({ onFrame }) => {
      const tab: Attendee = {
        ...{ token, isWanted: true, format: 2 },
        send: frame => queueMicrotask(() => onFrame(encode(frame))),
      };
      server.add(tab);
      return { send: bytes => void server.receive(tab, parseTabFrame(bytes)!), close: () => {} };
    };
    const site = {
      environment: { now: () => 0 },
      network: 'home',
      keys: { token },
      isWanted: true,
      connect,
    };
    const connection = new VaultConnection(site as ConnectionSite, {
      onState: () => {},
      onLost: () => {},
    });

    connection.renew({ type: 'renew', rank: 0, note: null });
    connection.openEarly(0);
    await server.idle;
    log.records.push(new Uint8Array(40)); // A runner in between has written it.
    connection.send({ type: 'claim' });

    expect(await connection.askerOf(2)({ type: 'open' })).to.include({ last: 2 });
  });
});

describe("a commit that a vault's peer decides alone", () => {
  it(
    'is not reported before the server has the vote',
    inHome(async home => {
      const { sim } = home;
      const ann = await home.open();
      await ann.put('k', 'old');
      const seen: unknown[] = [];
      ann.observe('k', value => void seen.push(value));
      await sim.sleep(5_000);

      sim.vault.cutOff.add(ann.id);
      void codeOf(ann.put('k', 'lost'));
      await sim.sleep(2_000);
      sim.crash(ann);

      expect(await home.readAlone('k')).to.eql(['old']);
      expect(seen).to.eql(['old']);
    }),
  );

  it(
    'is reported although its vote is lost, and the vote is repeated without a ballot',
    withLostVotes(async (home, faults) => {
      const [ann, bob] = [await home.open(), await home.open()];
      const seen: unknown[] = [];
      ann.observe('k', value => void seen.push(value));
      await home.sim.sleep(5_000);

      const types = messagesIn(home);
      faults.lostCount = 1;
      const put = bob.put('k', 1);
      await home.sim.sleep(4 * DELAY_MS);
      expect([seen.at(-1), faults.lostCount]).to.eql([1, 0]);

      await put;
      expect(types).to.not.include('transaction.claim');
    }),
  );

  it(
    'is decided by the next run without a takeover, if the runner has left after its vote',
    inHome(async home => {
      const { sim } = home;
      const ann = await home.open();
      await sim.sleep(5_000);
      void codeOf(ann.put('k', 1));
      await sim.sleep(1.5 * DELAY_MS);
      sim.crash(ann);
      await home.night();

      const bob = await home.open();
      const beganMs = sim.nowMs;
      expect(await bob.get('k')).to.equal(1);
      expect((sim.nowMs - beganMs) / (2 * DELAY_MS)).to.be.below(3);
    }),
  );
});

describe('a monotonic read', () => {
  /** Observes a partition. The result catches up monotonically, and resolves to its round trips, or to an error's code. */
  async function readerOf({ sim }: Home, ring: Tabring): Promise<() => Promise<number | string>> {
    const { catchUp } = (ring as PartitionStore).partition('rows').observe({}, () => {});
    await sim.sleep(5_000);
    return async () => {
      const beganMs = sim.nowMs;
      const code = await codeOf(catchUp!({ isMonotonic: true }));
      return code === 'resolved to true'
        ? Math.round((sim.nowMs - beganMs) / (2 * DELAY_MS))
        : code;
    };
  }

  it(
    'gets no answer from a replaced runner once the tab has heard from the next one',
    inHome(async home => {
      const [ann, bob] = [await home.open(), await home.open()];
      const read = await readerOf(home, ann);
      await replace(home, ann, bob);
      await bob.partition('rows').put('a', 1);
      expect(await read(), 'while the tab knows of no later commit').to.equal(0);

      // A vote of the next run is routed to the tab, whose link still leads to the replaced one.
      const peerOf = (ring: Tabring) => home.sim.tabOf(ring).peer!;
      const vault = bob.snapshot().vault!.peer!;
      const { self } = peerOf(ann).ring.state;
      const id = { manager: self.peer, incarnation: self.incarnation, counter: 1 };
      peerOf(ann).transactions!.onDelivery({
        ...{ key: self.position, trail: [vault], request: null },
        payload: { type: 'transaction.vote', id, votes: [] },
        incarnation: peerOf(bob).links.incarnation(vault)!,
      });
      expect(await read()).to.equal('no-majority');
    }),
  );

  it(
    'waits for the server once after a commit whose vote has not come',
    withLostVotes(async (home, faults) => {
      const ann = await home.open();
      const read = await readerOf(home, ann);
      faults.lostCount = Infinity;
      await ann.put('k', 1);
      expect([await read(), await read()]).to.eql([1, 0]);
    }),
  );

  it('waits for the server once after an answer that names no run, as those of 0.9.0', async () => {
    let isOld = false;
    const tamper = (_: unknown, __: unknown, message: PeerMessage): PeerMessage => {
      if (!isOld || message.type !== 'route.answer') return message;
      if (message.payload.type !== 'replica.readOk') return message;
      const { incarnation: _run, ...payload } = message.payload;
      return { ...message, payload };
    };
    const work = async (home: Home): Promise<void> => {
      const ann = await home.open();
      const read = await readerOf(home, ann);
      isOld = true;
      await ann.get('k');
      expect([await read(), await read()]).to.eql([1, 0]);
    };
    await inHome(work, { tamper })();
  });

  it(
    'follows a usual one if another tab of the browser has confirmed edits meanwhile',
    inHome(async home => {
      const { sim } = home;
      const itemsOf = (ring: Tabring) => collection(ring, 'items', { offline: true });
      const open = () => sim.join(HOME, { browser: 'laptop' });
      const [first, second] = [await open(), await open()];
      await itemsOf(first).insert({ id: 'tea' });
      await itemsOf(second).localRows();
      await sim.sleep(5_000);

      // So many rows that the second tab compares its whole copy, and does not read them by their keys.
      sim.pause(second, 1_500);
      const ids = Array.from({ length: 210 }, (_, at) => `item ${at}`);
      await Promise.all(ids.map(id => itemsOf(first).insert({ id })));
      await outbox(first).flush();

      const reads: string[] = [];
      sim.onSend.push(({ id }, message) => {
        if (id !== second.id || message.type !== 'route.forward') return;
        const { payload } = message;
        const isComparison = 'content' in payload || 'comparisons' in payload;
        if ('incarnationMin' in payload && isComparison) reads.push('monotonic comparison');
        if ('countMax' in payload && payload.countMax === 1_001) reads.push('receipts');
      });
      await sim.sleep(3_000);
      expect(reads.slice(0, 2)).to.eql(['receipts', 'monotonic comparison']);
      expect(await itemsOf(second).localRows()).to.have.length(211);
    }),
  );
});
