import { hunksOf, type Hunk } from './hunks.ts';

export interface Merged {
  /** Has both versions of what cannot be merged, one after the other. */
  readonly text: string;
  /** Nothing was changed by both in the same place. */
  readonly isClean: boolean;
}

/** Sentences and ends of lines: two people who change different sentences do not disturb each other. */
const PIECE = /[^\n.!?]+[.!?]*[^\S\n]*|[.!?]+[^\S\n]*|\n/g;

/** Merges two texts that were both made from `base`: a three-way merge, as that of diff3. */
export function mergeTexts(base: string, theirs: string, mine: string): Merged {
  const pieces = piecesOf(base);
  const sides = [theirs, mine].map(text => [...hunksOf(pieces, piecesOf(text))]);
  let text = '';
  let at = 0;
  let isClean = true;
  for (;;) {
    const region = nextRegion(sides);
    if (region === null) return { text: text + pieces.slice(at).join(''), isClean };
    const { from, to, hunks } = region;
    const [their = '', my = ''] = hunks.map(each => applyHunks(pieces, region, each));
    const isByBoth = hunks.every(({ length }) => length > 0) && their !== my;
    text += pieces.slice(at, from).join('');
    if (isByBoth) text += bothOf(their, my);
    else text += hunks[0]?.length === 0 ? my : their;
    isClean &&= !isByBoth;
    at = to;
  }
}

interface Region {
  readonly from: number;
  readonly to: number;
  /** What each side did there. */
  readonly hunks: readonly (readonly Hunk[])[];
}

/** Takes the first hunk of all, with those of either side that overlap or touch it. */
function nextRegion(sides: readonly Hunk[][]): Region | null {
  const from = Math.min(...sides.map(([first]) => first?.from ?? Infinity));
  if (from === Infinity) return null;
  let to = from;
  const hunks: Hunk[][] = sides.map(() => []);
  for (;;) {
    const side = sides.findIndex(([first]) => first !== undefined && first.from <= to);
    const hunk = sides[side]?.shift();
    if (!hunk) return { from, to, hunks };
    hunks[side]?.push(hunk);
    to = Math.max(to, hunk.to);
  }
}

function applyHunks(
  pieces: readonly string[],
  { from, to }: Region,
  hunks: readonly Hunk[],
): string {
  let text = '';
  let at = from;
  for (const hunk of hunks) {
    text += pieces.slice(at, hunk.from).join('') + hunk.pieces.join('');
    at = hunk.to;
  }
  return text + pieces.slice(at, to).join('');
}

/** Each version on lines of its own. */
function bothOf(theirs: string, mine: string): string {
  const isApart = theirs === '' || mine === '' || theirs.endsWith('\n') || mine.startsWith('\n');
  return theirs + (isApart ? '' : '\n') + mine;
}

function piecesOf(text: string): readonly string[] {
  return text.match(PIECE) ?? [];
}
