import * as v from 'valibot';
import type { Tabring } from '../src/index.ts';
import { localChannels } from '../src/services/access/channels/local.ts';
import type { Channel } from '../src/services/access/channels/channel.ts';
import { openClient, type Client } from '../src/services/access/client/client.ts';
import { allow, type Gateway } from '../src/services/access/gateway/index.ts';
import { createKeys } from '../src/services/access/gateway/keys.ts';
import { serveWith } from '../src/services/access/gateway/serve.ts';
import { actions, collection, type PartitionStore } from '../src/services/collections/index.ts';
import { Simulation } from '../src/simulation/index.ts';
import { measureSize } from './access-size.ts';
import { measureSockets } from './access-sockets.ts';
import { measureCopies } from './copies.ts';
import { measureLive } from './live.ts';
import { median, medianAndMost, ms } from './quantile.ts';
import { table, tell, type Row } from './table.ts';

const NETWORK = { latency: { type: 'uniform', minMs: 24, maxMs: 26 } } as const;
const [PEER_COUNT, WRITER_COUNT] = [5, 50];
const SEEDS = [1, 2, 3];

function openDb(store: PartitionStore) {
  const row = v.object({ id: v.string(), room: v.number() });
  const rows = collection(store, 'rows', { row, indexes: { byRoom: ['room'] } });
  const { add } = actions(store, 'rows', {
    add: (tx, one: v.InferOutput<typeof row>) => rows.in(tx).insert(one),
  });
  return {
    rows,
    add,
    rules: () => [
      allow(rows, { read: 'reader', insert: 'writer' }),
      allow(add, { call: 'writer', accepts: row }),
    ],
  };
}

interface Bench {
  readonly sim: Simulation;
  readonly ring: Tabring;
  readonly gateways: readonly [Gateway, Gateway];
  /** A client of one of the gateways. Its link takes no time. */
  connect(at: number): Promise<Client>;
  timed(work: () => Promise<unknown>): Promise<number>;
}

function onRing<T>(seed: number, work: (bench: Bench) => Promise<T>): Promise<T> {
  const sim = new Simulation({ seed, network: NETWORK, slotCount: 16, hasCodec: false });
  const run = async (): Promise<T> => {
    const rings: Tabring[] = [];
    while (rings.length < PEER_COUNT) {
      rings.push(await sim.join({ network: 'bench', role: 'member' }));
    }
    await sim.sleep(20_000);
    const doors: ((channel: Channel) => void)[] = [];
    const serve = (at: number): Promise<Gateway> => {
      const ring = rings[at] as Tabring;
      const acceptor = () => (enter: (channel: Channel) => void) => ((doors[at] = enter), () => {});
      return serveWith(ring, { rules: openDb(ring).rules() }, { acceptor });
    };
    const [ring, first] = [rings[0] as Tabring, await serve(0)];
    const { address } = await first.create();
    const gateways = [first, await serve(1)] as const;
    const connect: Bench['connect'] = async at => {
      const dial = async (): Promise<Channel> => {
        const { client, gateway } = localChannels();
        doors[at]?.(Object.assign(gateway, { kind: 'websocket' }));
        return client;
      };
      const parts = {
        network: 'bench',
        version: 0,
        address: () => address,
        environment: ring.environment,
      };
      return openClient(
        { keys: await createKeys(ring) },
        { ...parts, dialer: async () => ({ dial, close: () => {} }) },
      );
    };
    const timed: Bench['timed'] = async call => {
      const startMs = sim.nowMs;
      await call();
      return sim.nowMs - startMs;
    };
    return work({ sim, ring, gateways, connect, timed });
  };
  return sim.drive(run, { withinMs: 3_600_000 });
}

/** The times of inserts and of actions, each by the gateway's own peer and by a client. */
async function writes({ sim, ring, gateways, connect, timed }: Bench): Promise<number[][]> {
  const client = await connect(0);
  await client.accept(await gateways[0].invite({ level: 'writer' }));
  const [own, remote] = [openDb(ring), openDb(client)];
  const kinds = [
    own.rows.insert.bind(own.rows),
    remote.rows.insert.bind(remote.rows),
    ...[own, remote].map(db => (row: { id: string; room: number }) => db.add(row).committed),
  ];
  const times = kinds.map((): number[] => []);
  for (let count = 0; count < 12; count++) {
    for (const [at, write] of kinds.entries()) {
      const tookMs = await timed(() => write({ id: `${at} ${count}`, room: count }));
      if (count > 1) times[at]?.push(tookMs);
      await sim.sleep(500);
    }
  }
  return times;
}

/** Each client writes without a pause, until it is removed. */
async function removals({ sim, gateways, connect, timed }: Bench): Promise<number[]> {
  const clients: Client[] = [];
  while (clients.length < WRITER_COUNT + 4) {
    const client = await connect(clients.length % 2);
    await client.accept(await gateways[0].invite({ level: 'writer' }));
    clients.push(client);
  }
  const end = new AbortController();
  const writing = clients.map(async (client, room) => {
    const { rows } = openDb(client);
    for (let count = 0; !end.signal.aborted && !client.user.isRemoved; count++) {
      await rows
        .insert({ id: `${room} ${count}`, room })
        .catch((error: { code: string }) => error.code === 'denied' || Promise.reject(error));
    }
  });
  const times: number[] = [];
  for (const [at, { user }] of clients.slice(0, 4).entries()) {
    await sim.sleep(700);
    times.push(await timed(() => (gateways[at % 2] as Gateway).people.remove(user.id ?? '')));
  }
  end.abort();
  await Promise.all(writing);
  return times;
}

/** Writes and removals take virtual time, on a simulated ring with round trips of 50 ms. */
export async function measure(): Promise<string> {
  const [written, removed]: [number[][][], number[]] = [[], []];
  for (const seed of SEEDS) {
    tell(`seed ${seed}`);
    written.push(await onRing(seed, writes));
    removed.push(...(await onRing(seed, removals)));
  }
  const compare = (what: string, at: number): Row => {
    const [peer = NaN, client = NaN] = [at, at + 1].map(kind =>
      median(written.flatMap(times => times[kind] ?? [])),
    );
    return [
      what,
      `${ms(client)} against ${ms(peer)}: ${(client / peer).toFixed(2)} times`,
      '1.5 times',
    ];
  };
  return table(
    ['access', 'result', 'target'],
    [
      compare("a client's insert, against a peer's", 0),
      compare("a client's action, against a peer's", 2),
      [`a removal while ${WRITER_COUNT} clients write`, medianAndMost(removed), '1 s'],
      ...(await measureCopies()),
      ...(await measureLive()),
      await measureSockets(),
      await measureSize(),
    ],
  );
}
