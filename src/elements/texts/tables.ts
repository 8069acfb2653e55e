import { TabringError } from '../../core/kernel/errors.ts';
import type { englishTexts } from './english.ts';
import type { historyTexts } from './history.ts';
import type { linksTexts } from './links.ts';
import type { LOGOUT_TEXTS } from './logout.ts';
import type { SPREAD_TEXTS } from './status.ts';
import type { viewTexts } from './view.ts';

type OptionalKey =
  | keyof typeof historyTexts
  | keyof typeof linksTexts
  | keyof typeof LOGOUT_TEXTS
  | keyof typeof SPREAD_TEXTS
  | keyof typeof viewTexts;

/** Plain text with placeholders such as `{name}`. A text with `{count}` may have a form for each plural category. */
export type ElementText =
  | string
  | ({ readonly other: string } & { readonly [Form in Intl.LDMLPluralRule]?: string });

/** All texts of the elements for end users, in one language. Those of `<ring-history>`, of `<ring-links>`, of `<tab-view>`, of a logout and of spread placement are optional. */
export type Texts = {
  readonly [Key in Exclude<keyof typeof englishTexts, OptionalKey>]: ElementText;
} & {
  readonly [Key in OptionalKey]?: ElementText;
};

interface Registry {
  /** By canonical language tag. */
  readonly tables: Map<string, Partial<Texts>>;
  readonly listeners: Set<() => void>;
}

/** A page may contain the library twice. The elements of the first copy then also need the texts of the second. */
const REGISTRY = Symbol.for('tabring.texts');

export function registry(): Registry {
  const shared = globalThis as { [REGISTRY]?: Registry };
  return (shared[REGISTRY] ??= { tables: new Map(), listeners: new Set() });
}

/**
 * Sets the texts of a language, such as `de` or `pt-BR`, in place of its earlier table. An element uses the language of
 * the nearest `lang` attribute. A text that `pt-BR` lacks is taken from `pt`, and then from English.
 *
 * @throws TabringError `invalid-argument`.
 */
export function setTexts(lang: string, texts: Partial<Texts>): void {
  const tag = typeof lang === 'string' ? canonicalTag(lang) : undefined;
  if (tag === undefined) refuse('lang must be a language tag, such as "de" or "pt-BR"');
  if (typeof texts !== 'object' || texts === null) refuse('texts must be an object');
  for (const [key, text] of Object.entries<unknown>(texts)) {
    if (text === undefined || isText(text)) continue;
    refuse(`the text "${key}" must be a string, or an object of strings with the form "other"`);
  }
  const { tables, listeners } = registry();
  tables.set(tag, { ...texts });
  for (const listener of listeners) listener();
}

/** Undefined if the text is no language tag. Some sites write `en_US`. */
export function canonicalTag(text: string): string | undefined {
  try {
    return Intl.getCanonicalLocales(text.trim().replaceAll('_', '-'))[0];
  } catch {
    return undefined; // `Intl` has no check that does not throw.
  }
}

function isText(text: unknown): boolean {
  if (typeof text !== 'object' || text === null) return typeof text === 'string';
  return 'other' in text && Object.values(text).every(form => typeof form === 'string');
}

function refuse(message: string): never {
  throw new TabringError('invalid-argument', message);
}
