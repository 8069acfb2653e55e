import { DEPTH_MAX, findFlaw, isBytes, type Flaw } from '../core/kernel/flaw.ts';
import type { Value } from '../core/kernel/value.ts';

type Path = readonly (string | number)[];

/** Maximum number of steps in a path; longer ones are shortened in the middle. */
const PATH_STEPS_MAX = 12;
const NAME_CHARS_MAX = 40;

/** Why a value is refused, beginning with the path of the invalid part: `address.phone is undefined; …` */
export function describeFlaw(value: unknown, flaw: Flaw): string {
  const path = flaw.path.toReversed();
  if (!flaw.isTooDeep) {
    return (
      `${pathText(path)} is ${flaw.what}; a value must be null, a boolean, a finite number, a well-formed ` +
      'string, a Uint8Array, or an array or plain object of these'
    );
  }
  const circle = findCircle(value, path);
  if (circle) return `${pathText(circle.end)} is a circular reference to ${pathText(circle.start)}`;
  return `${pathText(path)} is nested too deeply; the limit is ${DEPTH_MAX} levels`;
}

/** Describes the size of a value, and the part of it that takes more than half of it, if there is one. */
export function describeSize(value: Value, bytes: number): string {
  const path: (string | number)[] = [];
  const half = estimateLength(value) / 2;
  const findHeavy = (part: Value) =>
    membersOf(part).find(([, member]) => estimateLength(member) > half);
  for (let heavy = findHeavy(value); heavy; heavy = findHeavy(heavy[1])) path.push(heavy[0]);
  const size = `the value takes ${bytes} bytes encoded`;
  return path.length === 0 ? size : `${size}, most of them for ${pathText(path)}`;
}

/** Finds a part on the path that contains itself, if there is one: its own path, and the path at which it recurs. */
function findCircle(
  value: unknown,
  path: Path,
): { readonly start: Path; readonly end: Path } | null {
  const seen = new Map<unknown, number>();
  let part = value;
  for (const [depth, name] of path.entries()) {
    const first = seen.get(part);
    if (first !== undefined) return { start: path.slice(0, first), end: path.slice(0, depth) };
    seen.set(part, depth);
    part = (part as Record<string | number, unknown>)[name];
  }
  return null;
}

function membersOf(value: Value): (readonly [string | number, Value])[] {
  if (value === null || typeof value !== 'object' || isBytes(value)) return [];
  return Array.isArray(value) ? [...(value as Value[]).entries()] : Object.entries(value);
}

/** An estimate, good enough to compare parts with each other: strings are not measured character by character. */
function estimateLength(value: Value): number {
  if (typeof value === 'string' || isBytes(value)) return value.length;
  return membersOf(value).reduce(
    (length, [name, member]) => length + String(name).length + estimateLength(member),
    1,
  );
}

/** A path as it is written in a program: `tasks[3].due`, `prices["in €"]`. */
function pathText(path: Path): string {
  if (path.length === 0) return 'the value';
  const steps = path.map(stepText);
  const excess = steps.length - PATH_STEPS_MAX;
  if (excess > 0) steps.splice(PATH_STEPS_MAX / 2, excess, '…');
  return steps.join('').replace(/^\./, '');
}

function stepText(name: string | number): string {
  if (typeof name === 'number') return `[${name}]`;
  if (/^[\p{ID_Start}$_][\p{ID_Continue}$]*$/u.test(name) && name.length <= NAME_CHARS_MAX) {
    return `.${name}`;
  }
  const isCut = name.length > NAME_CHARS_MAX;
  return `[${JSON.stringify(isCut ? `${name.slice(0, NAME_CHARS_MAX)}…` : name)}]`;
}

export function limitOfFlaw({ isTooDeep }: Flaw): { name: string; max: number } | undefined {
  return isTooDeep ? { name: 'value-depth', max: DEPTH_MAX } : undefined;
}

/** Why a value cannot be stored, apart from its size; null if it can. */
export function whyUnstorable(
  value: unknown,
): { text: string; limit: ReturnType<typeof limitOfFlaw> } | null {
  const flaw = findFlaw(value, DEPTH_MAX);
  return flaw && { text: describeFlaw(value, flaw), limit: limitOfFlaw(flaw) };
}
