/** Maximum nesting depth, checked on both sides, so that the result does not depend on a peer's stack size. */
export const DEPTH_MAX = 64;

/** The first part of a value that keeps it from being a `Value`. */
export type Flaw = {
  /** Names of members and indexes of items that lead to the part, the innermost first. */
  readonly path: (string | number)[];
  /** What the part is: `undefined`, `an instance of Date`, … */
  readonly what: string;
  /** Only the nesting is wrong: more levels than are allowed, or endless ones. */
  readonly isTooDeep: boolean;
};

/**
 * Null for anything that can be a `Value`, nested at most `depth` deep. Objects and bytes of another frame of
 * the page are accepted as well: their classes differ from those of this one.
 */
export function findFlaw(value: unknown, depth: number): Flaw | null {
  switch (typeof value) {
    case 'boolean':
      return null;
    case 'string':
      return value.isWellFormed() ? null : flaw('a string with a lone surrogate');
    case 'number':
      return Number.isFinite(value) ? null : flaw(String(value));
    case 'bigint':
    case 'function':
    case 'symbol':
      return flaw(`a ${typeof value}`);
    case 'undefined':
      return flaw('undefined');
    case 'object':
      if (value === null) return null;
      if (depth === 0) return flaw('nested too deep', true);
      return Array.isArray(value) ? flawOfArray(value, depth) : flawOfObject(value, depth);
  }
}

/** Whether it is a `Uint8Array`, of any frame. */
export function isBytes(value: unknown): value is Uint8Array {
  return value instanceof Uint8Array || nameOfTypedArray.call(value) === 'Uint8Array';
}

/** Unlike `Object.prototype.toString` this cannot be misled. Undefined for anything but a typed array. */
const nameOfTypedArray = Object.getOwnPropertyDescriptor(
  Object.getPrototypeOf(Uint8Array.prototype),
  Symbol.toStringTag,
)?.get as () => string | undefined;

function flaw(what: string, isTooDeep = false): Flaw {
  return { path: [], what, isTooDeep };
}

function flawOfArray(array: readonly unknown[], depth: number): Flaw | null {
  // Not `entries`, for speed; nor `forEach`, which skips the holes of a sparse array.
  for (let i = 0; i < array.length; i++) {
    const found = findFlaw(array[i], depth - 1);
    if (found) return within(i, found);
  }
  return null;
}

function flawOfObject(object: object, depth: number): Flaw | null {
  if (!isPlain(object)) {
    return isBytes(object) ? null : flaw(`an instance of ${classOf(object)}`);
  }
  if (Object.getOwnPropertySymbols(object).length > 0) {
    return flaw('an object with a symbol key');
  }
  // Not `entries`, for speed: every record passes here.
  for (const name of Object.keys(object)) {
    if (name === '__proto__') return flaw('an object with a property named __proto__');
    if (!name.isWellFormed()) return flaw('an object with a lone surrogate in a property name');
    const found = findFlaw((object as Readonly<Record<string, unknown>>)[name], depth - 1);
    if (found) return within(name, found);
  }
  return null;
}

function within(name: string | number, found: Flaw): Flaw {
  found.path.push(name);
  return found;
}

function isPlain(object: object): boolean {
  const prototype = Object.getPrototypeOf(object) as object | null;
  if (prototype === Object.prototype || prototype === null) return true;
  // The prototype of another frame: it has no prototype itself, and has what every object inherits.
  return Object.getPrototypeOf(prototype) === null && Object.hasOwn(prototype, 'isPrototypeOf');
}

function classOf(object: object): string {
  const { constructor } = object;
  const name: unknown = typeof constructor === 'function' ? constructor.name : '';
  return typeof name === 'string' && name !== '' ? name.slice(0, 40) : 'a class';
}
