// A club's page: events with a photo, and their sign-ups.
import * as v from 'valibot';
import type { Tabring } from '../../../../src/index.ts';
import {
  history,
  type History,
  type HistoryEntry,
  type HistoryOptions,
} from '../../../../src/services/collections/history/index.ts';
import { actions, collection, outbox } from '../../../../src/services/collections/index.ts';
import { openFiles } from '../../../../src/services/files/index.ts';
import { noise } from '../../../runtime/vault/group-life/book.ts';

export const PHOTO = noise(1, 50_000);

const EVENT = v.object({
  id: v.string(),
  title: v.string(),
  seats: v.optional(v.number()),
  venue: v.optional(v.string()),
  notes: v.optional(v.unknown()),
  photo: v.nullish(v.object({ id: v.string(), size: v.number() })),
});

export type Club = ReturnType<typeof openClub>;

/** With a reference, an import commits about 20 rows at a time. */
function stepwise(ring: Tabring) {
  return { references: { venue: { to: collection(ring, 'venues') } } };
}

export function openRows(ring: Tabring, offline = false, inSteps = false) {
  const events = collection(ring, 'events', {
    row: EVENT,
    unique: { title: ['title'] },
    files: ['photo'],
    offline,
    ...(inSteps && stepwise(ring)),
  });
  const signups = collection<{ id: string; event: string; name: string }>(ring, 'signups', {
    references: { event: { to: events, onDelete: 'cascade' } },
    offline,
  });
  const edits = actions(ring, 'club', {
    async signUp(tx, { event, name }: { event: string; name: string }) {
      const { seats = 0 } = (await events.in(tx).get(event)) ?? {};
      await events.in(tx).update(event, { seats: seats - 1 });
      await signups.in(tx).insert({ id: name, event, name });
      if (seats === 0) throw new Error('no seats');
    },
  });
  return { ring, events, signups, edits, box: outbox(ring) };
}

export function openClub(
  ring: Tabring,
  author: HistoryOptions['author'],
  {
    offline = false,
    inSteps = false,
    ...options
  }: Partial<HistoryOptions> & { offline?: boolean; inSteps?: boolean } = {},
) {
  const rows = openRows(ring, offline, inSteps);
  return { ...rows, log: history(ring, { of: [rows.events, rows.signups], author, ...options }) };
}

/** Adds the event `party` with a photo and 20 sign-ups. */
export async function addParty({ ring, events, signups }: ReturnType<typeof openRows>) {
  const { id, size } = await (await openFiles(ring)).add(new Blob([PHOTO]));
  await events.insert({ id: 'party', title: 'Party', photo: { id, size } });
  const names = Array.from({ length: 20 }, (_, at) => `guest ${at}`);
  await signups.insertAll(names.map(name => ({ id: name, event: 'party', name })));
}

export async function entriesOf(log: History): Promise<readonly HistoryEntry[]> {
  return (await log.page({ size: 100_000 })).entries;
}

export async function newest(log: History): Promise<HistoryEntry> {
  return (await log.page({ size: 1 })).entries[0]!;
}

/** Each entry in a line, oldest first. */
export async function linesOf(log: History): Promise<string[]> {
  return (await entriesOf(log)).toReversed().map(({ author, changes }) => {
    const rows = changes.map(({ type, id }) => `${type} ${id}`);
    return `${author}: ${rows.join(', ')}`;
  });
}

/** The stored entries as a tab of 0.8.0 lists them, for which each part of an import is one. */
export async function storedIdsOf(ring: Tabring): Promise<string[]> {
  const keys = (await storedOf(ring)).map(row => (JSON.parse(row) as [string])[0]);
  return keys.flatMap(key => (key.startsWith('e') ? key.slice(1) : [])).sort();
}

/** All that the history has stored, and its pins. */
export async function storedOf(ring: Tabring): Promise<string[]> {
  const read = async (name: string) => (await ring.partition(name).range({ limit: 1_000 })).entries;
  const shards = Array.from('0123456789abcdef', async digit => [
    ...(await read(`tabring/history/${digit}`)),
    ...(await read(`tabring/files/${digit}`)).filter(([key]) => key.includes('tabring/history')),
  ]);
  return (await Promise.all(shards)).flat().map(row => JSON.stringify(row));
}
