import type { LinkKind } from './collections.ts';
import { cleanTitle, idOf, isTitle } from './titles.ts';

export interface PageLink {
  readonly type: LinkKind;
  readonly title: string;
  /** What stands on the page for it. */
  readonly label: string;
}

export type Inline =
  | { readonly type: 'text' | 'code' | 'address'; readonly text: string }
  | { readonly type: 'strong' | 'emphasis'; readonly content: readonly Inline[] }
  | { readonly type: 'picture'; readonly file: string; readonly description: string }
  | PageLink;

export type Block =
  | { readonly type: 'heading'; readonly level: number; readonly content: readonly Inline[] }
  | { readonly type: 'paragraph'; readonly content: readonly Inline[] }
  | {
      readonly type: 'list';
      readonly isNumbered: boolean;
      readonly items: readonly (readonly Inline[])[];
    };

/** Each link is a row that is written with the page, and a transaction has room for 256 keys. */
const LINKS_MAX = 60;

/**
 * `[[page]]` or `[[page|label]]`, `**strong**`, `*emphasis*`, code between backquotes, and addresses. All parts
 * have a greatest length: without one, a text of a thousand stars would take minutes.
 */
const INLINE =
  /\[\[([^[\]\n]{1,400})\]\]|\*\*(?=\S)(.{1,500}?)(?<=\S)\*\*|\*(?=[^\s*])(.{1,500}?)(?<=\S)\*|`([^`\n]{1,500})`|(https?:\/\/[^\s<>"]{1,500}[^\s<>"'.,;:!?)\]])/g;

/** Between double brackets: `picture:`, the id of a file, and optionally `|` and a description. */
const PICTURE = /^picture:([\da-f]{64})(?:\|(.*))?$/;

const HEADING = /^(#{1,3})\s+(.*)$/;
const BULLET = /^\s*[-*]\s+(.*)$/;
const NUMBERED = /^\s*\d{1,9}[.)]\s+(.*)$/;

/** The blocks of a text. Whatever is no markup is text: there is none that cannot be read. */
export function parseMarkup(text: string): readonly Block[] {
  return text
    .split(/\n[^\S\n]*\n/)
    .flatMap(part => parseLines(part.split('\n').filter(line => line.trim() !== '')));
}

interface Lines {
  readonly type: 'heading' | 'bullet' | 'numbered' | 'text';
  readonly level: number;
  readonly texts: string[];
}

/** Lines without an empty one between them. Those of one type follow each other in one block. */
function parseLines(lines: readonly string[]): Block[] {
  const groups: Lines[] = [];
  for (const line of lines) {
    const next = readLine(line);
    const last = groups.at(-1);
    if (last?.type === next.type && next.type !== 'heading') last.texts.push(...next.texts);
    else groups.push(next);
  }
  return groups.map(({ type, level, texts }) => {
    if (type === 'heading') return { type, level, content: parseInline(texts.join('')) };
    if (type === 'text') return { type: 'paragraph', content: parseInline(texts.join('\n')) };
    return { type: 'list', isNumbered: type === 'numbered', items: texts.map(parseInline) };
  });
}

function readLine(line: string): Lines {
  const [, marks = '', heading] = HEADING.exec(line) ?? [];
  if (heading !== undefined) return { type: 'heading', level: marks.length, texts: [heading] };
  const bullet = BULLET.exec(line)?.[1];
  if (bullet !== undefined) return { type: 'bullet', level: 0, texts: [bullet] };
  const numbered = NUMBERED.exec(line)?.[1];
  if (numbered !== undefined) return { type: 'numbered', level: 0, texts: [numbered] };
  return { type: 'text', level: 0, texts: [line] };
}

function parseInline(text: string): readonly Inline[] {
  const content: Inline[] = [];
  let end = 0;
  for (const match of text.matchAll(INLINE)) {
    if (match.index > end) content.push({ type: 'text', text: text.slice(end, match.index) });
    content.push(inlineOf(match));
    end = match.index + match[0].length;
  }
  if (end < text.length) content.push({ type: 'text', text: text.slice(end) });
  return content;
}

function inlineOf([all, link, strong, emphasis, code, address]: RegExpMatchArray): Inline {
  if (strong !== undefined) return { type: 'strong', content: parseInline(strong) };
  if (emphasis !== undefined) return { type: 'emphasis', content: parseInline(emphasis) };
  if (code !== undefined) return { type: 'code', text: code };
  if (address !== undefined) return { type: 'address', text: address };
  const [, file, description = ''] = PICTURE.exec(link ?? '') ?? [];
  if (file !== undefined) return { type: 'picture', file, description };
  return parseLink(link ?? '') ?? { type: 'text', text: all };
}

function parseLink(text: string): PageLink | null {
  const [target = '', label = ''] = text.split('|');
  const category = /^\s*category:(.*)$/i.exec(target)?.[1];
  const title = cleanTitle(category ?? target);
  if (!isTitle(title)) return null;
  const type = category === undefined ? 'link' : 'category';
  return { type, title, label: cleanTitle(label) || title };
}

/** Where a text leads to: each page and category once, and no more than are kept with the page. */
export function linksOf(text: string): readonly PageLink[] {
  const links = new Map<string, PageLink>();
  for (const block of parseMarkup(text)) {
    const contents = block.type === 'list' ? block.items : [block.content];
    for (const link of contents.flatMap(linksIn)) {
      const key = `${link.type}\n${idOf(link.title)}`;
      if (!links.has(key) && links.size < LINKS_MAX) links.set(key, link);
    }
  }
  return [...links.values()];
}

function linksIn(content: readonly Inline[]): readonly PageLink[] {
  return content.flatMap(inline => {
    if ('content' in inline) return linksIn(inline.content);
    return inline.type === 'link' || inline.type === 'category' ? [inline] : [];
  });
}
