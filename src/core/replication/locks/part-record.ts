import * as v from 'valibot';
import { parserOf } from '../../kernel/schema.ts';
import { outcome, pending, votes } from './plan.ts';

const partRecord = v.object({ ...pending.entries, votes, outcome: v.nullable(outcome) });

/** The stored state of a part. */
export type PartRecord = v.InferOutput<typeof partRecord>;

export const parsePart = parserOf(partRecord);
