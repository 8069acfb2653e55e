/** No value that is nested deeper can be stored, so the write refuses it. */
const DEPTH_MAX = 100;

/**
 * A deep copy of the argument of a write, which the caller may change while the write waits. Unlike `structuredClone`,
 * it reads through the proxies of Vue and Svelte. Instances of other classes stay as they are, for the validator.
 */
export function copyInput<T>(input: T): T {
  const copies = new Map<object, unknown>();
  const copy = (value: unknown, depth: number): unknown => {
    if (typeof value !== 'object' || value === null || depth > DEPTH_MAX) return value;
    if (copies.has(value)) return copies.get(value);
    if (value instanceof Uint8Array) return new Uint8Array(value);
    if (value instanceof Date) return new Date(value.getTime());
    if (!Array.isArray(value) && !isPlain(value)) return value;
    const own = Array.isArray(value) ? Object.assign([], { length: value.length }) : {};
    copies.set(value, own);
    for (const [name, member] of Object.entries(value)) {
      const copied = copy(member, depth + 1);
      // An assignment would set the prototype, and so hide a property that has to be refused.
      if (name === '__proto__') {
        Object.defineProperty(own, name, { value: copied, enumerable: true });
      } else (own as Record<string, unknown>)[name] = copied;
    }
    return own;
  };
  return copy(input, 0) as T;
}

/** Also true for an object of another frame. */
function isPlain(value: object): boolean {
  const prototype = Object.getPrototypeOf(value) as object | null;
  return prototype === null || Object.getPrototypeOf(prototype) === null;
}
