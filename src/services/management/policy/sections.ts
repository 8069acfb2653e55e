import * as v from 'valibot';
import { ManagementError } from '../errors.ts';
import { describeIssue, goalSchema, limitsSchema, modeSchema } from '../schemas.ts';
import { applyPatch, fieldOf, isFields, type Fields } from './patch.ts';

const commonSchema = v.object({
  mode: v.optional(modeSchema),
  goal: v.optional(goalSchema),
  limits: v.optional(limitsSchema),
});

/** The fields that every section may have. */
export type Common = v.InferOutput<typeof commonSchema>;

interface Parsed {
  readonly common: Common;
  readonly own: unknown;
}

/**
 * The policy as this tab understands it: the ring's fields over the tab's defaults. Another release may have stored a
 * section that this one refuses; the tab then keeps the last valid values of that section.
 */
export class Sections {
  readonly #defaults: Fields;
  readonly #schemas = new Map<string, v.GenericSchema>();
  readonly #parsed = new Map<string, Parsed>();
  #stored: Fields = {};

  constructor(defaults: Fields) {
    this.#defaults = defaults;
    this.check({}, Object.keys(defaults));
  }

  /** Declares a section's own fields. Throws `invalid-policy` if this tab's defaults do not fit them. */
  declare<Settings>(name: string, schema: v.GenericSchema<unknown, Settings>): () => Settings {
    this.#schemas.set(name, schema);
    this.#parsed.delete(name);
    this.#read(name);
    return () => this.#read(name).own as Settings;
  }

  common(name: string): Common {
    return this.#read(name).common;
  }

  /** Throws `invalid-policy` if one of the named sections of the policy is not valid. */
  check(policy: Fields, names: readonly string[]): void {
    for (const name of names) this.#parse(name, policy);
  }

  adopt(stored: Fields): void {
    this.#stored = stored;
    for (const name of this.#parsed.keys()) this.#refresh(name);
  }

  #read(name: string): Parsed {
    const known = this.#parsed.get(name);
    if (known) return known;
    this.#parsed.set(name, this.#parse(name, {}));
    this.#refresh(name);
    return this.#read(name);
  }

  #refresh(name: string): void {
    try {
      this.#parsed.set(name, this.#parse(name, this.#stored));
    } catch (error) {
      // The last valid values stay in force.
      if (!(error instanceof ManagementError)) throw error;
    }
  }

  #parse(name: string, policy: Fields): Parsed {
    const base = fieldOf(this.#defaults, name) ?? {};
    const own = fieldOf(policy, name) ?? {};
    if (!isFields(base) || !isFields(own)) {
      throw new ManagementError('invalid-policy', `${name} must be an object`, { path: name });
    }
    const section = applyPatch(base, own);
    const parse = <Output>(schema: v.GenericSchema<unknown, Output>): Output => {
      const result = v.safeParse(schema, section, { abortEarly: true });
      if (result.success) return result.output;
      const [path, message] = describeIssue(name, result.issues[0]);
      throw new ManagementError('invalid-policy', message, { path });
    };
    return { common: parse(commonSchema), own: parse(this.#schemas.get(name) ?? v.unknown()) };
  }
}
