const DEPTH_MAX = 5;
const ENTRY_COUNT_MAX = 50;
const TEXT_CHARS_MAX = 10_000;

/** An argument of `console.log` as text. Its length is bounded, also for cyclic and very large objects. */
export function inspect(value: unknown): string {
  let charCount = 0;
  const list = (entries: Iterable<unknown>, textOf: (entry: never) => string): string => {
    const texts: string[] = [];
    for (const entry of entries) {
      const isCut = texts.length === ENTRY_COUNT_MAX || charCount > TEXT_CHARS_MAX;
      texts.push(isCut ? '…' : textOf(entry as never));
      if (isCut) break;
    }
    return texts.join(', ');
  };
  const leaf = (text: string): string => {
    charCount += text.length + 2;
    return text.length > TEXT_CHARS_MAX ? `${text.slice(0, TEXT_CHARS_MAX)}…` : text;
  };
  const show = (one: unknown, depth: number): string => {
    if (typeof one === 'string') return depth === 0 ? one : leaf(JSON.stringify(one));
    if (typeof one === 'function') return leaf(`[function ${one.name}]`);
    if (typeof one !== 'object' || one === null) return leaf(String(one));
    if (one instanceof Error) return leaf((depth === 0 && one.stack) || String(one));
    if (one instanceof Date) return leaf(one.toJSON() ?? 'Invalid Date');
    if (one instanceof URL || one instanceof RegExp) return leaf(String(one));
    if (depth === DEPTH_MAX) return leaf('…');
    const inner = (entry: unknown): string => show(entry, depth + 1);
    if (Array.isArray(one) || one instanceof Set || one instanceof Uint8Array) {
      return `[${list(one, inner)}]`;
    }
    const field = ([key, entry]: [unknown, unknown]): string =>
      `${typeof key === 'string' ? leaf(key) : inner(key)}: ${inner(entry)}`;
    return `{ ${list(one instanceof Map ? one : Object.entries(one), field)} }`;
  };
  try {
    return show(value, 0);
  } catch (error) {
    return `[cannot be shown: ${String(error)}]`; // A getter has thrown; logging must not.
  }
}
