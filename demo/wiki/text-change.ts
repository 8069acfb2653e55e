/** How a text became another one: at one place something went, and something came. */
export interface TextChange {
  readonly at: number;
  readonly removedCount: number;
  readonly inserted: string;
}

/** The smallest such change. It never cuts a character that has two code units. */
export function changeBetween(before: string, after: string): TextChange {
  const lengthMax = Math.min(before.length, after.length);
  let at = 0;
  while (at < lengthMax && before[at] === after[at]) at++;
  if (isSecondHalf(before, at) || isSecondHalf(after, at)) at--;
  let same = 0;
  while (same < lengthMax - at && before.at(-1 - same) === after.at(-1 - same)) same++;
  const endBefore = before.length - same;
  const endAfter = after.length - same;
  if (isSecondHalf(before, endBefore) || isSecondHalf(after, endAfter)) same--;
  return {
    at,
    removedCount: before.length - same - at,
    inserted: after.slice(at, after.length - same),
  };
}

function isSecondHalf(text: string, at: number): boolean {
  const code = text.charCodeAt(at);
  return code >= 0xdc00 && code <= 0xdfff;
}

/** Where the cursor belongs when others have changed the text around it. */
export function moveCursor(cursor: number, { at, removedCount, inserted }: TextChange): number {
  if (cursor <= at) return cursor;
  return Math.max(at, cursor - removedCount) + inserted.length;
}
