import * as v from 'valibot';
import { pushTo, type Change } from '../../kernel/machine.ts';
import { count } from '../../kernel/schema.ts';
import type { UnreadItem } from '../content/unread-item.ts';
import { SlotGroups, slotRuns, slotsOf } from './slot-runs.ts';
import { accepted, ballot, view, type View } from './view.ts';

/**
 * Number of slots that share one record of the store. A join touches most slots at once, and a disk takes longer for a
 * thousand records than for a few that are larger.
 */
const BLOCK_SLOTS = 64;
const OFFSETS = Array.from({ length: BLOCK_SLOTS }, (_, offset) => offset);

const content = {
  view,
  before: v.nullable(view),
  cells: v.pipe(
    v.array(
      v.object({
        replica: v.pipe(count, v.maxValue(7)),
        state: v.picklist(['holding', 'learning', 'relearning', 'lost']),
      }),
    ),
    v.maxLength(8),
  ),
  promised: v.nullable(ballot),
  accepted: v.nullable(accepted),
  retained: v.nullable(v.object({ epoch: count, replicas: v.array(count) })),
  collected: count,
  raised: count,
};

const slotContent = v.object(content);

/** Slots with equal content are stored together. */
const block = v.pipe(v.array(v.object({ slots: slotRuns, ...content })), v.maxLength(BLOCK_SLOTS));

/** The key of the record that names the slots whose records are lost. */
export const FORGOTTEN_KEY = 'forgotten';

const forgotten = v.array(v.object({ slots: slotRuns, lastChosen: v.nullable(view) }));

/**
 * Slots whose records are lost, each with the view that was still the latest when the peer asked for it, or null if it
 * has not asked.
 */
export type Forgotten = ReadonlyMap<number, View | null>;

export function packForgotten(slots: Forgotten): v.InferOutput<typeof forgotten> {
  const groups = new SlotGroups<View | null>();
  for (const [slot, last] of slots) groups.add(JSON.stringify(last), slot, last);
  return groups.map((lastChosen, runs) => ({ slots: runs, lastChosen }));
}

/** Parses the record of forgotten slots; null if it is not valid. */
export function parseForgotten(value: unknown): Forgotten | null {
  const bare = v.safeParse(slotRuns, value, { abortEarly: true }); // The format of earlier versions.
  if (bare.success) return new Map([...slotsOf(bare.output)].map(slot => [slot, null]));
  const parsed = v.safeParse(forgotten, value, { abortEarly: true });
  if (!parsed.success) return null;
  return new Map(
    parsed.output.flatMap(({ slots, lastChosen }) =>
      [...slotsOf(slots)].map(slot => [slot, lastChosen] as const),
    ),
  );
}

/** The stored state of one slot. */
export type SlotRecord = v.InferOutput<typeof slotContent> & { readonly slot: number };

export function blockOf(slot: number): number {
  return Math.floor(slot / BLOCK_SLOTS);
}

export function blockKey(block: number): string {
  return String(block);
}

/** The slots of a block; the last ones may not exist. */
export function slotsOfBlock(block: number): number[] {
  return OFFSETS.map(offset => block * BLOCK_SLOTS + offset);
}

/** The stored state of a slot, with a text that is equal for slots with equal state. */
export type KeptRecord = { readonly slot: number; readonly rest: Kept; readonly key: string };

type Kept = Omit<SlotRecord, 'slot'>;

export function keptRecord({ slot, ...rest }: SlotRecord): KeptRecord {
  return { slot, rest, key: JSON.stringify(rest) };
}

/** The block's record; the slots must be its own. */
export function packBlock(records: Iterable<KeptRecord>): v.InferOutput<typeof block> {
  const groups = new SlotGroups<Kept>();
  for (const { slot, rest, key } of records) groups.add(key, slot, rest);
  return groups.map((rest, slots) => ({ slots, ...rest }));
}

/** Parses the slots stored under this key; null if the record is not valid. */
export function parseBlock(key: string, value: unknown): SlotRecord[] | null {
  const number = /^\d{1,4}$/.test(key) ? Number(key) : Number.NaN;
  const parsed = v.safeParse(block, value, { abortEarly: true });
  if (!parsed.success) return null;
  const records: SlotRecord[] = [];
  for (const { slots: runs, ...rest } of parsed.output) {
    for (const slot of slotsOf(runs)) records.push({ slot, ...rest });
  }
  const isOfBlock = records.every(({ slot }) => blockOf(slot) === number);
  const isOnce = new Set(records.map(({ slot }) => slot)).size === records.length;
  return isOfBlock && isOnce ? records : null;
}

/** Changes that delete these items and slots from the store. */
export function deletionOf(
  items: Iterable<Pick<UnreadItem, 'key' | 'group'>>,
  slots: Iterable<{ readonly slot: number }>,
): Change[] {
  const keys = new Set([...items].flatMap(({ key, group }) => group?.keys() ?? key));
  const blocks = new Set([...slots].map(({ slot }) => blockOf(slot)));
  return [
    ...[...keys].map((key): Change => ({ table: 'items', key, value: undefined })),
    ...[...blocks].map((block): Change => ({
      table: 'cells',
      key: blockKey(block),
      value: undefined,
    })),
  ];
}

/** The store's records of these slots. */
export function recordsOf(records: readonly SlotRecord[]): Change[] {
  const blocks = new Map<number, SlotRecord[]>();
  for (const record of records) pushTo(blocks, blockOf(record.slot), record);
  return [...blocks].map(([number, own]) => ({
    table: 'cells',
    key: blockKey(number),
    value: packBlock(own.map(keptRecord)),
  }));
}
