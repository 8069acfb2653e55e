import type { Style } from './program.ts';

type Fields = Record<string, unknown>;

/** Wraps a value as Vue does. Vue leaves an object alone if it is marked, cannot be extended, or has a tag of its own. */
export function reactive<T>(value: T): T {
  const isPlain = /Object|Array/.test(Object.prototype.toString.call(value));
  if (!isPlain || !Object.isExtensible(value) || (value as Fields)['__v_skip']) return value;
  return new Proxy(value as object, { get: (own, key) => reactive(Reflect.get(own, key)) }) as T;
}

function overwrite(value: unknown): void {
  if (typeof value !== 'object' || value === null) return;
  for (const [key, part] of Object.entries(value)) {
    overwrite(part);
    (value as Fields)[key] = 'overwritten';
  }
}

/** Calls `call` with a copy of the argument, in the given style. */
export function styled<Argument, Result>(
  style: Style | undefined,
  argument: Argument,
  call: (argument: Argument) => Result,
): Result {
  const own = structuredClone(argument);
  const result = call(style === 'reactive' ? reactive(own) : own);
  if (style === 'changed') overwrite(own);
  return result;
}
