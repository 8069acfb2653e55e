/** Maximum length in UTF-8: titles are parts of keys. */
const TITLE_BYTES_MAX = 160;

/** Shown when a title is invalid. */
export const TITLE_RULE =
  'A title must have 1 to 160 characters (fewer in non-Latin scripts), and no brackets [ ] or bars |.';

/** Normalises a title: single spaces, and no control characters. */
export function cleanTitle(title: string): string {
  return title
    .normalize('NFC')
    .replace(/[\p{Cc}\p{Cs}\s]+/gu, ' ')
    .trim();
}

/** The key of a page: “garden” and “Garden” are one page. */
export function idOf(title: string): string {
  return cleanTitle(title).toLowerCase();
}

/** Brackets and bars would end a link to the page. */
export function isTitle(title: string): boolean {
  const byteCount = new TextEncoder().encode(idOf(title)).length;
  return byteCount > 0 && byteCount <= TITLE_BYTES_MAX && !/[[\]|]/.test(title);
}
