import type { ClassInfo } from './classes.ts';

/** Names that promises, consoles, JSON, React and test libraries look up on any object. */
const PROBED = new Set(
  'then catch finally toJSON inspect length nodeType nodeName tagName asymmetricMatch type name birth'.split(
    ' ',
  ),
);

/**
 * An object with the methods of a class, which call `invoke`. Another plausible name gives a
 * function too, so that calling it fails with `unknown-method`.
 */
export function methodProxy(
  info: ClassInfo | undefined,
  invoke: (method: string, args: unknown[]) => unknown,
): object {
  const methodOf =
    (name: string) =>
    (...args: unknown[]): unknown =>
      invoke(name, args);
  const known = Object.fromEntries([...(info?.methods ?? [])].map(name => [name, methodOf(name)]));
  return new Proxy(Object.freeze(known), {
    get(target, name): unknown {
      if (typeof name === 'symbol' || name in target) return Reflect.get(target, name);
      return /^[a-z]\w*$/i.test(name) && !PROBED.has(name) ? methodOf(name) : undefined;
    },
  });
}
