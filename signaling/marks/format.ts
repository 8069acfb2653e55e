// The format of the marks' file: a header, and then a line for each change. The last line of a network counts.
import { createHash } from 'node:crypto';
import { crc32 } from 'node:zlib';
import * as v from 'valibot';
import type { Mark } from '../../src/runtime/rendezvous/mark-store.ts';
import { PREVIOUS_KEEPER } from '../../src/runtime/rendezvous/mark.ts';

export const HEADER = 'tabring marks 1\n';

/** 132 bits. */
const DIGEST_CHARS = 22;

const CHECKSUM_CHARS = 8;

const time = v.nullable(v.number());
const keeper = v.strictTuple([v.string(), v.string(), time]);
const stored = v.strictTuple([
  v.pipe(v.array(keeper), v.minLength(1)),
  v.boolean(),
  time,
  v.string(),
]);
const change = v.strictTuple([v.string(), v.nullable(stored)]);

export type StoredMark = v.InferOutput<typeof stored>;

export type ParsedMarks = {
  /** In the order of their last change. */
  readonly marks: ReadonlyMap<string, Mark>;
  readonly lineCount: number;
  /** False if the file must be written anew before a line can be added. */
  readonly isComplete: boolean;
};

/** The server stores no names. */
export function digestOf(text: string): string {
  return createHash('sha256').update(text).digest('base64url').slice(0, DIGEST_CHARS);
}

export function storedOf({ keepers, isCrowd, seenAtMs, source }: Mark): StoredMark {
  return [keepers.map(one => [one.id, one.lineage, one.untilMs]), isCrowd, seenAtMs, source];
}

export function markOf([list, isCrowd, seenAtMs, source]: StoredMark): Mark {
  const keepers = list.map(([id, lineage, untilMs]) => ({ id, lineage, untilMs }));
  return { keepers, isCrowd, seenAtMs, source };
}

/** Null ends the network's mark. */
export function lineOf(network: string, mark: Mark | null): string {
  const json = JSON.stringify([network, mark && storedOf(mark)]);
  return `${checksumOf(json)} ${json}\n`;
}

/** Throws an `Error` that says what is wrong. To skip a damaged line would let its network fork. */
export function parseMarks(text: string): ParsedMarks {
  if (text === '') return { marks: new Map(), lineCount: 0, isComplete: false };
  if (!text.startsWith(HEADER)) return parseNames(text);

  // What follows the last line end was cut off by a crash, and so was never confirmed.
  const lines = text.slice(HEADER.length).split('\n');
  const isComplete = lines.pop() === '';

  const marks = new Map<string, Mark>();
  for (const [index, line] of lines.entries()) {
    const json = line.slice(CHECKSUM_CHARS + 1);
    const parsed = line === `${checksumOf(json)} ${json}` ? parseJson(change, json) : null;
    if (!parsed) {
      throw new Error(
        `line ${index + 2} is damaged. Put a backup in its place, or delete that line: its network can then fork until a browser with the data connects`,
      );
    }

    const [network, mark] = parsed;
    marks.delete(network);
    if (mark) marks.set(network, markOf(mark));
  }
  return { marks, lineCount: lines.length, isComplete };
}

/** Stored: up to 0.9.0, the file is a JSON array with the names of the networks that have an always-on peer. */
function parseNames(text: string): ParsedMarks {
  const names = parseJson(v.array(v.string()), text);
  if (!names) throw new Error('it is no file of marks, or is one of a later release');

  const keepers = [{ id: PREVIOUS_KEEPER.keeper, lineage: PREVIOUS_KEEPER.lineage, untilMs: null }];
  const mark: Mark = { keepers, isCrowd: false, seenAtMs: null, source: '' };
  const marks = new Map(names.map(name => [digestOf(name), mark]));
  return { marks, lineCount: 0, isComplete: false };
}

function parseJson<Output>(schema: v.GenericSchema<unknown, Output>, text: string): Output | null {
  try {
    return v.parse(schema, JSON.parse(text), { abortEarly: true });
  } catch {
    return null; // The caller says what that means.
  }
}

function checksumOf(json: string): string {
  return crc32(json).toString(16).padStart(CHECKSUM_CHARS, '0');
}
