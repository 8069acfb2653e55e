import type { Tabring } from '../../../../src/index.ts';
import { allow, serve, type Rule } from '../../../../src/services/access/gateway/index.ts';
import {
  collection,
  type Live,
  type LiveState,
  type LiveTransaction,
  type PartitionStore,
} from '../../../../src/services/collections/index.ts';

export type Shift = { id: number; day: string; leadId: number; round: number; note?: string };
export type Person = { id: number; name: string; round: number };

/** With `mixed`, only the people have an offline copy. */
export type Copies = 'no' | 'offline' | 'mixed';

export const MODES = [false, true].flatMap(isClient =>
  (['no', 'offline', 'mixed'] as const).map(copies => ({
    isClient,
    copies,
    name: `a ${isClient ? 'client' : 'peer'} with ${copies} copies`,
  })),
);

export function open(store: PartitionStore, copies: Copies = 'no') {
  const indexes = { day: ['day'] } as const;
  const shifts = collection<Shift>(store, 'shifts', { indexes, offline: copies === 'offline' });
  const people = collection<Person>(store, 'people', { offline: copies !== 'no' });
  const board = async (tx: LiveTransaction) => {
    const today = await shifts.in(tx).where({ day: 'mon' }).all();
    return Promise.all(
      today.map(async shift => ({ ...shift, lead: await people.in(tx).get(shift.leadId) })),
    );
  };
  return { shifts, people, board };
}

export type Db = ReturnType<typeof open>;

export async function fill({ shifts, people }: Db, count: number): Promise<void> {
  const ids = Array.from({ length: count }, (_, id) => id);
  await people.insertAll([...ids, count].map(id => ({ id, name: `person ${id}`, round: 0 })));
  await shifts.insertAll(ids.map(id => ({ id, day: 'mon', leadId: id, round: 0 })));
}

export function openRules(ring: Tabring): Rule[] {
  const { shifts, people } = open(ring);
  const all = { read: 'reader', insert: 'writer', update: 'writer', delete: 'writer' } as const;
  return [allow(shifts, all), allow(people, all)];
}

export async function clientOf(ring: Tabring): Promise<PartitionStore> {
  const gateway = await serve(ring, { rules: openRules(ring) });
  await gateway.create();
  const client = await gateway.connect();
  await client.accept(await gateway.invite({ level: 'writer' }));
  return client;
}

/** Every state after the first. */
export function statesOf<Value>(source: Live<Value>): LiveState<Value>[] {
  const states: LiveState<Value>[] = [];
  source.listen(() => states.push(source.state));
  return states;
}
