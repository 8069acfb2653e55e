import * as v from 'valibot';

/*
 * A person's list, as all paired devices share it. `merge` ignores order and repetition, so any device can mend a
 * personal vault that is outdated or gone.
 *
 * A group is listed while it has a **ticket** that is not cancelled. Opening a group that is not listed adds a ticket, and
 * so does a change of its secret. Leaving cancels the tickets that the device knows. So a wrong clock cannot remove a
 * group, and leaving never discards a new secret that the leaving device has not seen.
 */

/** The stages of a secret, which only rise. `refused` is a proposal whose change has not taken effect. */
export const STAGES = ['proposed', 'refused', 'opened', 'ended'] as const;

export type Stage = (typeof STAGES)[number];

const time = v.pipe(v.number(), v.safeInteger(), v.minValue(0));
const text = v.object({ text: v.string(), atMs: time });
const secret = v.object({ secret: v.string(), stage: v.picklist(STAGES), atMs: time });

export const ticketSchema = v.object({ id: v.string(), isCancelled: v.boolean() });

const entry = v.object({
  id: v.string(),
  title: text,
  tickets: v.array(ticketSchema),
  secrets: v.array(secret),
});

export const listSchema = v.object({
  name: text,
  ids: v.pipe(v.array(v.object({ id: v.string(), atMs: time })), v.minLength(1)),
  entries: v.array(entry),
});

/** A text that takes the latest write. */
export type Text = v.InferOutput<typeof text>;
export type Secret = v.InferOutput<typeof secret>;
export type Ticket = v.InferOutput<typeof ticketSchema>;
export type Entry = v.InferOutput<typeof entry>;
export type List = v.InferOutput<typeof listSchema>;

export const NO_TEXT: Text = { text: '', atMs: 0 };

/** Undefined if the text is not JSON of this shape. */
export function parseJson<T>(schema: v.GenericSchema<unknown, T>, json: unknown): T | undefined {
  try {
    return v.parse(schema, JSON.parse(String(json)), { abortEarly: true });
  } catch {
    return undefined; // The caller replaces what is damaged.
  }
}

export function isSame(one: unknown, other: unknown): boolean {
  return JSON.stringify(one) === JSON.stringify(other);
}

export function merge(one: List, other: List): List {
  return {
    name: laterText(one.name, other.name),
    ids: unite([...one.ids, ...other.ids], idOf, (a, b) => (a.atMs <= b.atMs ? a : b)),
    entries: unite([...one.entries, ...other.entries], idOf, mergeEntries),
  };
}

export function mergeTickets(one: readonly Ticket[], other: readonly Ticket[]): Ticket[] {
  return unite([...one, ...other], idOf, (a, b) => (a.isCancelled ? a : b));
}

/** Merges these facts about one group into the list. */
export function withEntry(list: List, id: string, facts: Partial<Omit<Entry, 'id'>>): List {
  const entries = [{ id, title: NO_TEXT, tickets: [], secrets: [], ...facts }];
  return merge(list, { ...list, entries });
}

/** Removes the titles and secrets of groups that the person has left, except those with these ids. */
export function withoutLeft(list: List, keptIds: readonly string[] = []): List {
  const entries = list.entries.map(each =>
    isLeft(each) && !keptIds.includes(each.id) ? { ...each, title: NO_TEXT, secrets: [] } : each,
  );
  return { ...list, entries };
}

export function isLeft({ tickets }: Entry): boolean {
  return tickets.every(ticket => ticket.isCancelled);
}

/** A write that beats the one that it replaces, whatever the clock says. */
export function rewritten(former: Text, next: string, nowMs: number): Text {
  return former.text === next ? former : { text: next, atMs: Math.max(nowMs, former.atMs + 1) };
}

/**
 * A group's secrets in the order in which to try them: those that have opened, then proposals, then those that no longer
 * work, and the latest first. A wrong order mends itself, because `join` refuses the wrong secret, and `fail` notes that.
 */
export function secretsToTry({ secrets }: Entry): Secret[] {
  const order: readonly Stage[] = ['opened', 'proposed', 'ended', 'refused'];
  return secrets.toSorted(
    (a, b) => order.indexOf(a.stage) - order.indexOf(b.stage) || b.atMs - a.atMs,
  );
}

/** The person's ids, the oldest first. So a new device takes the id of the list that it pairs with. */
export function idsOf({ ids }: List): string[] {
  return ids.toSorted((a, b) => a.atMs - b.atMs).map(idOf);
}

function mergeEntries(one: Entry, other: Entry): Entry {
  return {
    id: one.id,
    title: laterText(one.title, other.title),
    tickets: mergeTickets(one.tickets, other.tickets),
    secrets: unite([...one.secrets, ...other.secrets], each => each.secret, mergeSecrets),
  };
}

function mergeSecrets(one: Secret, other: Secret): Secret {
  const stage = STAGES.indexOf(one.stage) >= STAGES.indexOf(other.stage) ? one.stage : other.stage;
  return { secret: one.secret, stage, atMs: Math.max(one.atMs, other.atMs) };
}

function laterText(one: Text, other: Text): Text {
  if (one.atMs !== other.atMs) return one.atMs > other.atMs ? one : other;
  return one.text >= other.text ? one : other;
}

function idOf({ id }: { readonly id: string }): string {
  return id;
}

/** One item for each key, sorted by key, so that equal lists have equal JSON. */
function unite<T>(items: readonly T[], keyOf: (item: T) => string, both: (a: T, b: T) => T): T[] {
  const byKey = new Map<string, T>();
  for (const item of items) {
    const known = byKey.get(keyOf(item));
    byKey.set(keyOf(item), known ? both(known, item) : item);
  }
  return [...byKey.values()].sort((a, b) => (keyOf(a) < keyOf(b) ? -1 : 1));
}
