import { localChannels } from '../src/services/access/channels/local.ts';
import type { Channel } from '../src/services/access/channels/channel.ts';
import { openClient } from '../src/services/access/client/client.ts';
import { allow } from '../src/services/access/gateway/index.ts';
import { createKeys } from '../src/services/access/gateway/keys.ts';
import { serveWith } from '../src/services/access/gateway/serve.ts';
import { collection, live, type PartitionStore } from '../src/services/collections/index.ts';
import { Simulation } from '../src/simulation/index.ts';
import type { Row } from './table.ts';

const COUNT = 500;
const TEXT = 'A sentence of an ordinary length, such as the title of a task or a short comment.';
/** A change has arrived and is confirmed within this time. */
const WINDOW_MS = 1_000;
const REPEAT_COUNT = 5;

const idOf = (at: number): string => String(at).padStart(36, '0');

function open(store: PartitionStore) {
  type Shift = { id: string; day: string; leadId: string; text: string };
  const shifts = collection<Shift>(store, 'shifts', { indexes: { day: ['day'] } });
  const people = collection<{ id: string; text: string }>(store, 'people');
  const board = live(store, async tx => {
    const today = await shifts.in(tx).where({ day: 'mon' }).all();
    return Promise.all(
      today.map(async one => ({ ...one, lead: await people.in(tx).get(one.leadId) })),
    );
  });
  return { shifts, people, board };
}

/**
 * The median bytes for one changed row under a live join, in both directions, on a simulated ring. For a peer they are all
 * traffic of a guest, less that of an equally long time without a change.
 */
export function measureLive(): Promise<Row[]> {
  const sim = new Simulation({ seed: 1, slotCount: 4 });
  const run = async (): Promise<Row[]> => {
    const join = (role: 'member' | 'guest') => sim.join({ network: 'bench', role });
    const [ring, , , guest] = [
      await join('member'),
      await join('member'),
      await join('member'),
      await join('guest'),
    ];
    const own = open(ring);
    const ids = Array.from({ length: COUNT + REPEAT_COUNT * 2 }, (_, at) => idOf(at));
    await own.people.insertAll(ids.map(id => ({ id, text: TEXT })));
    await own.shifts.insertAll(
      ids.slice(0, COUNT).map(id => ({ id, day: 'mon', leadId: id, text: TEXT })),
    );

    let enter: (channel: Channel) => void = () => {};
    const acceptor = () => (onChannel: typeof enter) => ((enter = onChannel), () => {});
    const rules = [allow(own.shifts, { read: 'visitor' }), allow(own.people, { read: 'visitor' })];
    const { address } = await (await serveWith(ring, { rules }, { acceptor })).create();
    let linkBytes = 0;
    const dial = async (): Promise<Channel> => {
      const ends = localChannels();
      for (const end of [ends.client, ends.gateway]) {
        const send = end.send.bind(end);
        end.send = frame => ((linkBytes += frame.length), send(frame));
      }
      enter(ends.gateway);
      return ends.client;
    };
    const client = await openClient(
      { keys: await createKeys(ring) },
      {
        ...{ network: 'bench', version: 0, address: () => address, environment: ring.environment },
        dialer: async () => ({ dial, close: () => {} }),
      },
    );

    const boards = [open(guest).board, open(client).board];
    for (const board of boards) board.listen(() => {});
    await sim.sleep(60_000);
    const total = (): number[] => {
      const { bytesIn, bytesOut } = guest.metrics().traffic;
      return [bytesIn + bytesOut, linkBytes];
    };
    const bytesOf = async (change?: (at: number) => Promise<unknown>): Promise<number[]> => {
      const samples: number[][] = [];
      for (let at = 0; at < REPEAT_COUNT; at++) {
        const before = total();
        const shown = boards.map(({ state }) => state.value);
        await Promise.all([change?.(at), sim.sleep(WINDOW_MS)]);
        if (change && boards.some(({ state }, i) => state.value === shown[i])) {
          throw new Error('the change has not arrived');
        }
        samples.push(total().map((sum, i) => sum - (before[i] ?? 0)));
      }
      return [0, 1].map(
        i => samples.map(one => one[i] ?? 0).sort((a, b) => a - b)[(REPEAT_COUNT - 1) / 2] ?? 0,
      );
    };
    const changes = {
      'a changed person': (at: number) => own.people.update(idOf(at), { text: `${TEXT}!` }),
      'another lead': (at: number) => own.shifts.update(idOf(at), { leadId: idOf(COUNT + at) }),
      'a new shift': (at: number) =>
        own.shifts.insert({
          id: `new ${at}`,
          day: 'mon',
          leadId: idOf(COUNT + REPEAT_COUNT + at),
          text: TEXT,
        }),
    };
    const idle = await bytesOf();
    const rows: Row[] = [];
    for (const [name, change] of Object.entries(changes)) {
      const [peer, link] = (await bytesOf(change)).map((sum, i) =>
        ((sum - (idle[i] ?? 0)) / 1_000).toFixed(1),
      );
      rows.push([
        `${name} under a live join of ${COUNT} rows`,
        `a peer ${peer} kB, a client ${link} kB`,
        '5 kB',
      ]);
    }
    return rows;
  };
  return sim.drive(run, { withinMs: 3_600_000 });
}
