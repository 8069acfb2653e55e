import * as v from 'valibot';
import { peerSchema } from '../../../kit/claims/index.ts';
import { decodedSchema, quantitySchema, finiteSchema, nameSchema } from '../schemas.ts';
import { ENTRY_KINDS } from './status.ts';
import { NEW_WATCHDOG, watchdogSchema } from './watchdog.ts';

const TEXT_LENGTH_MAX = 240;

/** What an action does. A setting is absolute, so that applying it twice is harmless. */
const effectSchema = v.variant('type', [
  v.object({ type: v.literal('set'), setting: finiteSchema }),
  v.object({ type: v.literal('command'), command: decodedSchema, tab: v.nullable(peerSchema) }),
  v.object({ type: v.literal('restore') }),
]);
export type Effect = v.InferOutput<typeof effectSchema>;

export const actionSchema = v.object({ id: nameSchema, atMs: finiteSchema, effect: effectSchema });
export type Action = v.InferOutput<typeof actionSchema>;

export const entrySchema = v.object({
  id: nameSchema,
  loop: nameSchema,
  kind: v.picklist(ENTRY_KINDS),
  atMs: finiteSchema,
  value: finiteSchema,
  text: v.string(),
  tab: v.nullable(peerSchema),
});

/** The state of a loop that outlives the tab that runs it. */
export const recordSchema = v.object({
  memory: decodedSchema,
  watchdog: watchdogSchema,
  period: quantitySchema,
  /** The action that is committed, but perhaps not applied. */
  pending: v.nullable(actionSchema),
  pause: v.nullable(
    v.object({
      state: v.picklist(['settling', 'suspended']),
      reason: v.string(),
      sinceMs: finiteSchema,
      forMs: quantitySchema,
    }),
  ),
});
export type LoopRecord = v.InferOutput<typeof recordSchema>;

export const NEW_RECORD: LoopRecord = {
  memory: null,
  watchdog: NEW_WATCHDOG,
  period: 0,
  pending: null,
  pause: null,
};

/** Shortens a text for the journal or a status. */
export function clip(text: string): string {
  if (text.length <= TEXT_LENGTH_MAX) return text;
  return `${text.slice(0, TEXT_LENGTH_MAX - 1).replace(/[\ud800-\udbff]$/, '')}…`;
}

/** A number for a sentence. */
export function formatNumber(value: number): string {
  return String(Math.abs(value) >= 1_000 ? Math.round(value) : Number(value.toPrecision(3)));
}
