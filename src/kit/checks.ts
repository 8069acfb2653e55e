import { utf8Length } from './bytes.ts';
import type { WaitOptions } from './waiting.ts';

/** `setTimeout` fires at once for a longer delay. */
export const TIMER_MS_MAX = 2 ** 31 - 1;

type Range = readonly [min: number, max: number];

/** A wrong argument, for an error message: short strings and numbers as they are, anything else by its kind. */
export function describe(value: unknown): string {
  if (typeof value === 'string') return JSON.stringify(value.slice(0, 40));
  return typeof value === 'number' ? String(value) : kindOf(value);
}

/** Like `typeof`, but it tells null and arrays from objects. */
export function kindOf(value: unknown): string {
  if (value === null) return 'null';
  return Array.isArray(value) ? 'array' : typeof value;
}

export function isRecord(value: unknown): value is Record<string, unknown> {
  return kindOf(value) === 'object';
}

/** Argument checks that throw `invalid-argument` of a service's error class. Each returns the value. */
export class Checks {
  readonly #ArgumentError: new (code: 'invalid-argument', message: string) => Error;

  constructor(ArgumentError: new (code: 'invalid-argument', message: string) => Error) {
    this.#ArgumentError = ArgumentError;
  }

  /** The error for a wrong argument, such as `refusal('from', 'a number', null)`. */
  refusal(name: string, expected: string, given: unknown): Error {
    const message = `${name} must be ${expected}, got ${describe(given)}`;
    return new this.#ArgumentError('invalid-argument', message);
  }

  object<T>(name: string, value: T): T {
    if (isRecord(value)) return value;
    throw this.refusal(name, 'an object', value);
  }

  type<T>(name: string, value: T, type: 'boolean' | 'function' | 'string'): T {
    if (typeof value === type) return value;
    throw this.refusal(name, `a ${type}`, value);
  }

  /** Checks that each of these options is undefined or has the type. */
  optional(type: 'boolean' | 'function' | 'string', options: Record<string, unknown>): void {
    for (const [name, value] of Object.entries(options)) {
      if (value !== undefined) this.type(name, value, type);
    }
  }

  number(name: string, value: unknown, [min, max]: Range): number {
    if (typeof value === 'number' && value >= min && value <= max) return value;
    throw this.refusal(name, `a number from ${min} to ${max}`, value);
  }

  integer(name: string, value: unknown, [min, max]: Range): number {
    if (Number.isInteger(value) && Number(value) >= min && Number(value) <= max) {
      return Number(value);
    }
    throw this.refusal(name, `an integer from ${min} to ${max}`, value);
  }

  /** Checks the first argument of a function that opens a service. */
  ring<T>(ring: T): T {
    if (isRecord(ring) && typeof ring['commit'] === 'function') return ring;
    throw this.refusal('ring', 'the awaited result of Tabring.join', ring);
  }

  /** Checks the first argument of a function that opens an app. */
  files<T>(files: T): T {
    if (isRecord(files) && typeof files['add'] === 'function') return files;
    throw this.refusal('files', 'the awaited result of openFiles', files);
  }

  /** Checks that a string is not empty, and has at most so many bytes of UTF-8. */
  text(name: string, value: unknown, bytesMax: number): string {
    if (typeof value === 'string' && value !== '' && utf8Length(value) <= bytesMax) return value;
    throw this.refusal(name, `a string of 1 to ${bytesMax} bytes`, value);
  }

  /** Checks the options of a call that can wait. */
  wait<T extends WaitOptions>(options: T): T {
    const { signal, timeoutMs }: WaitOptions = this.object('options', options);
    const isTime = typeof timeoutMs === 'number' && timeoutMs > 0 && timeoutMs <= TIMER_MS_MAX;
    if (timeoutMs !== undefined && !isTime) {
      throw this.refusal('timeoutMs', 'above 0 and below 2 ** 31', timeoutMs);
    }
    if (signal !== undefined && typeof signal?.addEventListener !== 'function') {
      throw this.refusal('signal', 'an AbortSignal', signal);
    }
    return options;
  }
}
