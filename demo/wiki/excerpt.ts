export interface Excerpt {
  readonly before: string;
  /** What was found; empty when it is only in the title, or spelled in another way. */
  readonly match: string;
  readonly after: string;
}

const BEFORE_MAX = 60;
const AFTER_MAX = 140;

/** Some of a text around the first word that was searched for; else its beginning. */
export function excerptOf(text: string, query: string): Excerpt {
  const line = text
    .replace(/\[\[picture:[\da-f]{64}\|?/g, '')
    .replace(/[#*`[\]]+/g, '')
    .replace(/\s+/g, ' ')
    .trim(); // Without the markup.
  const words = query.split(/\s+/).filter(word => word !== '');
  const pattern = new RegExp(words.map(escape).join('|'), 'iu');
  const found = words.length > 0 ? pattern.exec(line) : null;
  const at = found?.index ?? 0;
  const end = at + (found?.[0].length ?? 0);
  // From the beginning of a word on, if there is one.
  const start = at <= BEFORE_MAX ? 0 : Math.min(at, line.indexOf(' ', at - BEFORE_MAX) + 1);
  return {
    before: (start > 0 ? '… ' : '') + line.slice(start, at),
    match: line.slice(at, end),
    after: line.slice(end, end + AFTER_MAX) + (line.length > end + AFTER_MAX ? ' …' : ''),
  };
}

/** What somebody types is searched for as it is. */
function escape(word: string): string {
  return word.replace(/[\\^$.*+?()[\]{}|]/g, '\\$&');
}
