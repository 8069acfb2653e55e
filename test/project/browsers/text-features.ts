/** Lists the paths of MDN's data that a string or a Lit template may stand for. Most of them do not exist. */
export class TextFeatures {
  /** The paths of CSS functions, by name. */
  readonly #functions = new Map<string, string>();

  constructor(paths: Iterable<string>) {
    for (const path of paths) {
      const name = /^css\.types\.(?:(?:color|image|basic-shape)\.)?([\w-]+)$/.exec(path)?.[1];
      if (name) this.#functions.set(name, path);
    }
  }

  /** Any string may name an algorithm of WebCrypto, or hold a CSS value. */
  *inString(text: string): Generator<string> {
    if (text === '') return;
    yield `api.SubtleCrypto.generateKey.${text.toLowerCase()}`;
    for (const [, name = ''] of text.matchAll(/(?<![\w.-])([a-z-]+)\(/g)) {
      yield this.#functions.get(name) ?? '';
    }
  }

  inMarkup(tag: string, text: string): Iterable<string> {
    if (tag === 'css') return inCss(text.replaceAll(/\/\*[^]*?\*\//g, ''));
    return tag === 'html' ? inHtml(text) : [];
  }
}

function* inCss(text: string): Generator<string> {
  for (const [, property, value = ''] of text.matchAll(/([\w-]+):\s([^;{}]+);/g)) {
    yield `css.properties.${property}`;
    for (const [word] of value.matchAll(/[a-z-]+/g)) yield `css.properties.${property}.${word}`;
  }
  for (const [, name] of text.matchAll(/:([a-z-]+)/g)) yield `css.selectors.${name}`;
  for (const [, name] of text.matchAll(/@([a-z-]+)/g)) yield `css.at-rules.${name}`;
  if (/^\s*&/m.test(text)) yield 'css.selectors.nesting';
}

function* inHtml(text: string): Generator<string> {
  for (const [, element, rest = ''] of text.matchAll(/<([\w-]+)([^<>]*)/g)) {
    yield `html.elements.${element}`;
    for (const [, name] of rest.replaceAll(/"[^"]*"/g, '').matchAll(/\s\??([a-z]+)/g)) {
      yield* [`html.elements.${element}.${name}`, `html.global_attributes.${name}`];
    }
  }
}
