import type { ReactiveController, ReactiveElement, TemplateResult } from 'lit';
import { hasRightToLeft, isolate, ISOLATE_END, ISOLATE_START } from './direction.ts';
import { canonicalTag, registry, type ElementText, type Texts } from './tables.ts';

/** The values of placeholders. The number `count` also chooses the plural form. */
export type Values<Value = string> = Readonly<Record<string, Value | number>>;

const PLACEHOLDER = /\{(\w+)\}/;

/** Gives its host the texts of the nearest `lang`, and renders it again when that or a table changes. */
export class Translator<Key extends keyof Texts> implements ReactiveController {
  readonly #host: ReactiveElement;
  readonly #english: Readonly<Record<Key, ElementText>>;
  #observer: MutationObserver | undefined;
  /** Undefined if the page names no valid language. Times and numbers then have the browser's format. */
  #lang: string | undefined;
  #isRightToLeft = false;

  constructor(host: ReactiveElement, english: Readonly<Record<Key, ElementText>>) {
    this.#host = host;
    this.#english = english;
    host.addController(this);
  }

  hostConnected(): void {
    registry().listeners.add(this.#update);
    this.#observer = new MutationObserver(this.#update);
    for (const element of hostsAround(this.#host)) {
      this.#observer.observe(element.getRootNode(), {
        attributeFilter: ['lang', 'dir'],
        subtree: true,
      });
    }
    // It may have moved into a part of the page with another language or direction.
    const host = this.#host;
    if (!host.hasUpdated) return;
    if (langOf(host) !== this.#lang || isRightToLeft(host) !== this.#isRightToLeft) this.#update();
  }

  hostDisconnected(): void {
    registry().listeners.delete(this.#update);
    this.#observer?.disconnect();
  }

  hostUpdate(): void {
    this.#lang = langOf(this.#host);
    this.#isRightToLeft = isRightToLeft(this.#host);
  }

  text(key: Key, values: Values = {}): string {
    return this.parts(key, values).join('');
  }

  /** A text whose values may be templates. Lit renders the strings between them as text, never as markup. Each value is isolated where directions meet. */
  parts<Value extends string | TemplateResult>(
    key: Key,
    values: Values<Value>,
  ): (string | Value)[] {
    const [lang, text] = this.#find(key);
    const form = formOf(text, lang, values['count']);
    // A right-to-left page would reorder the words and stops of a text that its table lacks.
    const isForeign = lang === 'en' && this.#isRightToLeft;
    const isInRightToLeft = this.#isRightToLeft || hasRightToLeft(form);

    // The names of the placeholders are at the odd places.
    const parts = (isForeign ? `\u2066${form}\u2069` : form).split(PLACEHOLDER);
    return parts.flatMap((part, index): (string | Value)[] => {
      if (index % 2 === 0) return [part];

      const value = Object.hasOwn(values, part) ? values[part] : undefined;
      if (value === undefined) return [`{${part}}`];
      if (typeof value === 'number') return [value.toLocaleString(this.#lang)];
      if (typeof value === 'string') return [isolate(value, isInRightToLeft)];
      return isInRightToLeft ? [ISOLATE_START, value, ISOLATE_END] : [value];
    });
  }

  time(atMs: number, options: Intl.DateTimeFormatOptions = {}): string {
    const format = { dateStyle: 'medium', timeStyle: 'short', ...options } as const;
    return isolate(new Date(atMs).toLocaleString(this.#lang, format), this.#isRightToLeft);
  }

  list(items: readonly string[], style: Intl.ListFormatStyle = 'narrow'): string {
    const isolated = items.map(item => isolate(item, this.#isRightToLeft));
    return new Intl.ListFormat(this.#lang, { style }).format(isolated);
  }

  /** Returns `key`, unless the page has translated only the more general `former`, which is better than English. */
  prefer(key: Key, former: Key): Key {
    return !this.#findSet(key) && this.#findSet(former) ? former : key;
  }

  readonly #update = (): void => this.#host.requestUpdate();

  /** A text with the language that it is written in, whose plural rules apply. */
  #find(key: Key): [lang: string, text: ElementText] {
    return this.#findSet(key) ?? ['en', this.#english[key]];
  }

  #findSet(key: Key): [lang: string, text: ElementText] | null {
    for (const lang of [...(this.#lang ? widerTags(this.#lang) : []), 'en']) {
      const text = registry().tables.get(lang)?.[key];
      if (text !== undefined) return [lang, text];
    }
    return null;
  }
}

function formOf(text: ElementText, lang: string, count: unknown): string {
  if (typeof text === 'string') return text;
  if (typeof count !== 'number') return text.other;
  return text[new Intl.PluralRules(lang).select(count)] ?? text.other;
}

/** The tag, and ever more general ones. A region implies a script: `zh-TW` is closer to `zh-Hant` than to `zh`. */
function widerTags(tag: string): string[] {
  const subtags = tag.split('-');
  const tags = subtags.map((_, index) => subtags.slice(0, subtags.length - index).join('-'));
  const { language, script } = new Intl.Locale(tag).maximize();
  return script ? tags.toSpliced(-1, 0, `${language}-${script}`) : tags;
}

function langOf(host: Element): string | undefined {
  for (const element of hostsAround(host)) {
    const lang = element.closest('[lang]')?.getAttribute('lang');
    if (typeof lang === 'string') return canonicalTag(lang);
  }
  return undefined;
}

/** A page may set the direction by `dir` or by CSS. */
function isRightToLeft(host: Element): boolean {
  return host.ownerDocument.defaultView?.getComputedStyle(host).direction === 'rtl';
}

/** The element, and the hosts of the shadow roots that contain it. */
function* hostsAround(element: Element): Generator<Element> {
  yield element;
  const root = element.getRootNode();
  if (root.nodeType === root.DOCUMENT_FRAGMENT_NODE && 'host' in root) {
    yield* hostsAround(root.host as Element);
  }
}
