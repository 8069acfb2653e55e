import { beforeNul, ValueError } from './values.ts';

const PATTERN_CHARACTERS_MAX = 50_000;
/** Matching takes at most the length of the text times the length of the longest part. */
const PART_CHARACTERS_MAX = 1_000;

export interface LikeOptions {
  /** Ignores the case of all letters, as `ILIKE` does. `LIKE` ignores that of A to Z. */
  readonly isUnicode: boolean;
  readonly escape: string | null;
}

/**
 * Compiles a pattern in which `%` is any text and `_` any character. Each part between two `%` is matched at its
 * first occurrence, by an expression without quantifiers, so nothing backtracks.
 */
export function likeTest(pattern: string, options: LikeOptions): (text: string) => boolean {
  const parts = partsOf(beforeNul(pattern), options);
  if (parts === null) return () => false;
  const expressions = parts.map((part, at) => {
    const source = part.join('') + (at === parts.length - 1 ? '$' : '');
    return new RegExp(source, `su${at === 0 ? 'y' : 'g'}${options.isUnicode ? 'i' : ''}`);
  });
  return whole => {
    const text = beforeNul(whole);
    let at = 0;
    for (const expression of expressions) {
      expression.lastIndex = at;
      if (!expression.test(text)) return false;
      at = expression.lastIndex;
    }
    return true;
  };
}

/** The parts, as one regular expression for each character. Null if the pattern ends inside an escape. */
function partsOf(pattern: string, { escape }: LikeOptions): string[][] | null {
  if (pattern.length > PATTERN_CHARACTERS_MAX) {
    throw new ValueError('the pattern is too long (over 50,000 characters)');
  }
  let part: string[] = [];
  const parts = [part];
  let isEscaped = false;
  for (const character of pattern) {
    if (isEscaped) part.push(sourceOf(character));
    else if (character === escape) {
      isEscaped = true;
      continue;
    } else if (character !== '%') part.push(character === '_' ? '.' : sourceOf(character));
    else if (part.length > 0 || parts.length === 1) {
      part = [];
      parts.push(part);
    }
    isEscaped = false;
    if (part.length > PART_CHARACTERS_MAX) {
      throw new ValueError('the pattern is too long (over 1,000 characters without a %)');
    }
  }
  return isEscaped ? null : parts;
}

function sourceOf(character: string): string {
  if (/[a-z]/i.test(character)) return `[${character.toLowerCase()}${character.toUpperCase()}]`;
  return `\\u{${character.codePointAt(0)?.toString(16)}}`;
}
