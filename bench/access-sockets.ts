import { setTimeout as sleep } from 'node:timers/promises';
import * as v from 'valibot';
import { within } from '../scripts/lab/processes.ts';
import { Deferred } from '../src/kit/waiting.ts';
import type { Client } from '../src/services/access/client/index.ts';
import { collection } from '../src/services/collections/index.ts';
import { WAIT_MS, withMember } from './access-member.ts';
import { medianAndMost } from './quantile.ts';
import { whole, type Row } from './table.ts';

const [CLIENT_COUNT, CHANGE_COUNT] = [2_000, 7];

const newsOf = (client: Client) =>
  collection(client, 'news', { row: v.object({ id: v.number() }) });

/** One change for the WebSocket clients of a real always-on peer. All clients run in this process. */
export function measureSockets(): Promise<Row> {
  return withMember(async member => {
    const times = await timeChanges(await member.connect(CLIENT_COUNT, 'writer'));
    return [`one change for ${whole(CLIENT_COUNT)} WebSocket clients`, medianAndMost(times), '2 s'];
  });
}

/** From one client's `insert` until the live query of each client has the row. */
async function timeChanges(clients: readonly Client[]): Promise<number[]> {
  const rounds = Array.from({ length: CHANGE_COUNT + 1 }, () => ({
    told: new Set<Client>(),
    done: new Deferred<void>(),
  }));
  for (const client of clients) {
    newsOf(client)
      .where({})
      .observe(({ length }) => {
        if (rounds[length]?.told.add(client).size === clients.length) rounds[length].done.reach();
      });
  }
  const times: number[] = [];
  for (const [id, { done }] of rounds.entries()) {
    const startMs = performance.now();
    if (id > 0) await newsOf(clients[0] as Client).insert({ id });
    await within('the change', WAIT_MS, done.reached);
    if (id > 0) times.push(performance.now() - startMs);
    await sleep(500);
  }
  return times;
}
