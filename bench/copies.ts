import * as v from 'valibot';
import type { Channel } from '../src/services/access/channels/channel.ts';
import { localChannels } from '../src/services/access/channels/local.ts';
import { openClient, type Client } from '../src/services/access/client/client.ts';
import { allow } from '../src/services/access/gateway/index.ts';
import { createKeys } from '../src/services/access/gateway/keys.ts';
import { serveWith } from '../src/services/access/gateway/serve.ts';
import { collection, type PartitionStore } from '../src/services/collections/index.ts';
import { MemoryRecords } from '../src/services/collections/remote/client-side.ts';
import { Simulation } from '../src/simulation/index.ts';
import type { Row } from './table.ts';

const LIST_COUNT = 1_000;
const TEXT = 'A sentence of an ordinary length, such as the title of a task or a short comment.';

const row = v.object({ id: v.string(), text: v.string() });
const notesOf = (store: PartitionStore, offline = false) =>
  collection(store, 'notes', { row, offline });
const idOf = (at: number): string => String(at).padStart(36, '0');
const kilobytes = (byteCount: number): string => `${(byteCount / 1_000).toFixed(1)} kB`;

/** The bytes of a client's link in both directions, with its handshake, on a simulated ring. */
export function measureCopies(rowCount = 10_000): Promise<Row[]> {
  const sim = new Simulation({ seed: 1, slotCount: 4, hasCodec: false });
  const run = async (): Promise<Row[]> => {
    const ring = await sim.join({ network: 'bench', role: 'member' });
    const own = notesOf(ring);
    await own.insertAll(
      Array.from({ length: rowCount }, (_, at) => ({ id: idOf(at), text: TEXT })),
    );
    let enter: (channel: Channel) => void = () => {};
    const acceptor = () => (onChannel: typeof enter) => ((enter = onChannel), () => {});
    const gateway = await serveWith(
      ring,
      { rules: [allow(own, { read: 'visitor' })] },
      { acceptor },
    );
    const { address } = await gateway.create();

    let byteCount = 0;
    const dial = async (): Promise<Channel> => {
      const ends = localChannels();
      for (const end of [ends.client, ends.gateway]) {
        const send = end.send.bind(end);
        end.send = frame => {
          byteCount += frame.length;
          send(frame);
        };
      }
      enter(ends.gateway);
      return ends.client;
    };
    const none = async (): Promise<void> => {};
    const kept = { keys: await createKeys(ring), records: new MemoryRecords() };
    const connect = (): Promise<Client> =>
      openClient(
        {},
        {
          ...{
            network: 'bench',
            version: 0,
            address: () => address,
            environment: ring.environment,
          },
          identity: async () => ({
            ...kept,
            user: null,
            storagePrefix: null,
            remember: none,
            forget: none,
          }),
          dialer: async () => ({ dial, close: () => {} }),
        },
      );
    const bytesOf = async (work: () => unknown): Promise<string> => {
      byteCount = 0;
      await work();
      await sim.sleep(1_000);
      return kilobytes(byteCount);
    };
    const visit = async (): Promise<void> => {
      const client = await connect();
      const notes = notesOf(client, true);
      await notes.localRows();
      await sim.sleep(2_000);
      const { rows, isLocal } = await notes.where({}).page({ size: 1 });
      const { length } = await notes.localRows();
      if (isLocal || !rows[0] || length !== rowCount) throw new Error('the copy has not arrived');
      await client.close();
    };
    const [first, reload] = [await bytesOf(visit), await bytesOf(visit)];
    await own.update(idOf(0), { text: `${TEXT}!` });
    const changed = await bytesOf(visit);

    const list = notesOf(await connect()).where({});
    let shown: readonly { text: string }[] = [];
    await bytesOf(() => list.observe(rows => (shown = rows), { size: LIST_COUNT }));
    const letter = await bytesOf(() => own.update(idOf(500), { text: `${TEXT}!` }));
    if (shown[500]?.text !== `${TEXT}!`) throw new Error('the change has not arrived');
    const rows = `${rowCount.toLocaleString('en')} rows`;
    return [
      [`a reload with ${rows}, all unchanged`, `${reload}; the first visit ${first}`, '20 kB'],
      ['the same with one changed row', changed, ''],
      ['one changed letter in a list of 1,000 rows', letter, '2 kB'],
    ];
  };
  return sim.drive(run, { withinMs: 3_600_000 });
}
