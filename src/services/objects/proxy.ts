import type { ClassInfo } from './classes.ts';
import { keyOf } from './refs.ts';
import type { Ref } from './types.ts';

/** Names that promises, consoles, JSON, React and test libraries look up on any object. */
const PROBED = new Set(
  'then catch finally toJSON inspect length hasAttribute nodeType nodeName tagName asymmetricMatch type name birth'.split(
    ' ',
  ),
);

/**
 * An object with the methods of a class, which call `invoke`. Another plausible name gives a
 * function too, so that calling it fails with `unknown-method`.
 */
export function methodProxy(
  ref: Ref,
  info: ClassInfo | undefined,
  invoke: (method: string, args: unknown[]) => unknown,
): object {
  const methodOf =
    (name: string) =>
    (...args: unknown[]): unknown =>
      invoke(name, args);
  const known = Object.fromEntries([...(info?.methods ?? [])].map(name => [name, methodOf(name)]));
  Object.defineProperty(known, Symbol.toStringTag, { value: keyOf(ref) });
  return new Proxy(Object.freeze(known), {
    get(target, name): unknown {
      if (typeof name === 'symbol' || name in target) return Reflect.get(target, name);
      return /^[a-z]\w*$/i.test(name) && !PROBED.has(name) ? methodOf(name) : undefined;
    },
  });
}
