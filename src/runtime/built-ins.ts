import { TabringError } from '../core/kernel/errors.ts';

/**
 * The functions that old libraries replace, such as Prototype.js, MooTools, Sugar and Datejs, or that pages define by
 * hand. Each has a call that those versions get wrong. Only the behaviour counts, so a correct polyfill passes.
 */
const PROBES: Readonly<Record<string, () => boolean>> = {
  'Array.from': () =>
    Array.from(new Set([1]), n => n + 1)[0] === 2 && Array.from({ length: 1 }, () => 2)[0] === 2,
  'Array.prototype.at': () => [1, 2].at(-1) === 2 && [1].at(1) === undefined,
  'Array.prototype.entries': () => [2].entries().next().value?.[1] === 2,
  'Array.prototype.find': () => [1, 2].find(n => n > 1) === 2,
  'Array.prototype.findIndex': () => [1, 2].findIndex(n => n > 1) === 1,
  'Array.prototype.reduce': () => [1, 2].reduce((sum, n) => sum + n, 4) === 7,
  'Array.prototype.toJSON': () => !('toJSON' in []) || JSON.stringify([1]) === '[1]',
  'Date.now': () => typeof Date.now() === 'number',
  'Date.parse': () => Date.parse('1970-01-01T00:00:01Z') === 1_000,
  'Function.prototype.bind': () => Math.max.bind(null, 2)(1, 3) === 3,
  'JSON.parse': () => JSON.parse('[1]')[0] === 1,
  'JSON.stringify': () => JSON.stringify({ a: 1 }) === '{"a":1}',
  'Object.assign': () => Object.assign({}, { a: 1 }, { a: 2 }).a === 2,
  'Object.entries': () => Object.entries(inheriting()).join() === 'own,1',
  'Object.keys': () => Object.keys(inheriting()).join() === 'own',
  'Object.values': () => Object.values(inheriting()).join() === '1',
  'Promise.allSettled': () => typeof Promise.allSettled === 'function',
  'Promise.prototype.finally': () => typeof Promise.prototype.finally === 'function',
  'String.prototype.endsWith': () => 'a.'.endsWith('.') && !'ab'.endsWith('.'),
  'String.prototype.replaceAll': () => 'a..'.replaceAll('.', '') === 'a',
  'String.prototype.startsWith': () => 'a.'.startsWith('.', 1) && !'a'.startsWith('.'),
};

/** Throws `unsupported` if the page has replaced built-in functions by ones that give other results. */
export function checkBuiltIns(
  Failure: new (code: 'unsupported', message: string) => Error = TabringError,
): void {
  const changed: string[] = [];
  for (const name in PROBES) {
    // An inherited name is an enumerable member of all objects, which breaks the validation of every message.
    if (!Object.hasOwn(PROBES, name)) changed.push(`Object.prototype.${name}`);
    else if (!passes(name)) changed.push(name);
  }
  if (changed.length === 0) return;

  throw new Failure(
    'unsupported',
    `a script of this page has changed ${changed.join(', ')}, as old libraries such as Prototype.js do. ` +
      'tabring needs the standard behaviour: remove that script, or run tabring in a frame of its own',
  );
}

function passes(name: string): boolean {
  try {
    return PROBES[name]?.() === true;
  } catch {
    return false; // A standard function does not throw here.
  }
}

function inheriting(): object {
  return { __proto__: { inherited: 1 }, own: 1 };
}
