import type { Value } from '../../../index.ts';
import { ManagementError } from '../errors.ts';

/** A policy, or a part of one. */
export type Fields = { readonly [name: string]: Value };

const DEPTH_MAX = 16;

export function isFields(value: unknown): value is Fields {
  if (typeof value !== 'object' || value === null) return false;
  const prototype: unknown = Object.getPrototypeOf(value);
  return prototype === Object.prototype || prototype === null;
}

export function fieldOf(fields: Fields, name: string): Value | undefined {
  return Object.hasOwn(fields, name) ? fields[name] : undefined;
}

/** Merges objects field by field. Null removes a field, and any other value replaces it. */
export function applyPatch(base: Value | undefined, patch: Fields): Fields {
  const merged = new Map(Object.entries(isFields(base) ? base : {}));
  for (const [name, value] of Object.entries(patch)) {
    if (value === null) merged.delete(name);
    else merged.set(name, isFields(value) ? applyPatch(merged.get(name), value) : value);
  }
  return Object.fromEntries(merged);
}

/** Copies a caller's patch without its undefined fields. Throws `invalid-policy` unless it is JSON-like. */
export function copyPatch(patch: unknown): Fields {
  if (!isFields(patch)) throw refusal([], 'must be a plain object');
  return copy(patch, []) as Fields;
}

function copy(value: unknown, path: readonly string[]): Value {
  if (path.length > DEPTH_MAX) throw refusal(path, `is nested deeper than ${DEPTH_MAX} levels`);
  if (path.at(-1) === '__proto__') throw refusal(path, 'is not a valid name');
  if (value === null || typeof value === 'boolean' || typeof value === 'string') return value;
  if (typeof value === 'number' && Number.isFinite(value)) return value;
  if (Array.isArray(value)) return Array.from(value, (item, at) => copy(item, [...path, `${at}`]));
  if (!isFields(value)) {
    throw refusal(
      path,
      'must be null, a boolean, a finite number, a string, an array or an object',
    );
  }
  const entries = Object.entries(value).filter(([, field]) => field !== undefined);
  return Object.fromEntries(entries.map(([name, field]) => [name, copy(field, [...path, name])]));
}

function refusal(parts: readonly string[], problem: string): ManagementError {
  const path = parts.join('.');
  return new ManagementError('invalid-policy', `${path || 'a policy'} ${problem}`, { path });
}
