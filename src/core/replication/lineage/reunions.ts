import * as v from 'valibot';
import { decode, encode } from '../../kernel/codec.ts';
import { lineage, type Lineage } from '../views/view.ts';
import { nameOf } from './lineage-tag.ts';
import { REUNIONS } from './origins-key.ts';

/**
 * The partition `tabring/reunions` tells applications that another network has been merged into this one key by key, so
 * that data which is derived from other keys may need repair. Its contents describe one network, and are never put back
 * into another.
 */
const PARTITION = REUNIONS;

type Note = { readonly key: string; readonly value: Uint8Array };

/**
 * The items to write, in order, when all data of a network is here. `merged` names the last network of any kind, and
 * `latest` the last one that shares a history with this one.
 */
export function mergeNotes(of: Lineage, isRelated: boolean): Note[] {
  const names = isRelated ? ['latest', 'merged'] : ['merged'];
  return names.map(name => ({ key: PARTITION + name, value: encode(nameOf(of)) }));
}

export const MERGED_KEY = `${PARTITION}merged`;
export const LATEST_KEY = `${PARTITION}latest`;
export const CLEAN_KEY = `${PARTITION}clean`;

const cleanRecord = v.object({ of: v.string(), repair: v.nullable(v.string()) });

/**
 * Says that the merge `of` has delivered changes, and left the runs and indexes of collections alone. `repair` names the
 * last merge that has not. The other arguments are the present values of the two keys above.
 */
export function cleanNote(of: Lineage, latest: Uint8Array | null, clean: Uint8Array | null): Note {
  const name = (latest && decode(latest)?.value) ?? null;
  const known = v.safeParse(cleanRecord, clean && decode(clean)?.value, { abortEarly: true });
  const repair = known.success && known.output.of === name ? known.output.repair : name;
  return { key: CLEAN_KEY, value: encode({ of: nameOf(of), repair }) };
}

/**
 * Present if a continuation has merged into this network although the networks that it continued have not. Services
 * wait for those until they return, or a tab continues for good.
 */
export const AWAITED_KEY = `${PARTITION}awaited`;

export function awaitedNote(awaited: readonly Lineage[]): Note {
  return { key: AWAITED_KEY, value: encode([...awaited]) };
}

/** The lineages in the value of `AWAITED_KEY`. */
export function awaitedIn(value: Uint8Array | null | undefined): Lineage[] {
  const parsed = v.safeParse(v.array(lineage), value && decode(value)?.value, { abortEarly: true });
  return parsed.success ? parsed.output : [];
}
