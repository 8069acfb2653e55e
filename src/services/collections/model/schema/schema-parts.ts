import { pipeAsync, unknown, type GenericSchema } from 'valibot';
import type { StandardSchema } from './standard-schema.ts';

/**
 * An object validator taken apart. Standard Schema validates whole inputs only, but a stored row is an output: its
 * fields must not be validated again. So the object validators of Valibot, Zod and ArkType are read by their structure.
 */
export interface SchemaParts {
  /** The declared fields. */
  readonly fields: readonly string[];
  /** The declared fields that have a default. */
  readonly defaulted: readonly string[];
  /** The validator of a declared field. */
  field(name: string): StandardSchema | undefined;
  /** Validates these fields alone; undeclared ones are treated as the whole validator treats them. */
  pick(fields: readonly string[]): StandardSchema;
  /** The checks and transforms of the whole object, which take the outputs of its fields; null if there are none. */
  readonly rest: StandardSchema | null;
  /** Whether `rest` may change the object, so that rows have other fields than the declared ones. */
  readonly isTransformed: boolean;
  /** Whether the object is known to drop or refuse undeclared fields. */
  readonly isClosed: boolean;
}

type Shape<Field> = Readonly<Record<string, Field>>;

/** Null for other libraries, and for validators that are not one object, such as unions. */
export function partsOf(schema: StandardSchema): SchemaParts | null {
  switch (schema['~standard'].vendor) {
    case 'valibot':
      return valibotParts(schema as Valibot);
    case 'zod':
      return '_zod' in schema ? zod4Parts(schema as unknown as Zod4) : zod3Parts(schema as Zod3);
    case 'arktype':
      return arkTypeParts(schema as ArkType);
    default:
      return null;
  }
}

/** The alternatives of a discriminated union; none for other validators. */
export function variantsOf(schema: StandardSchema): readonly StandardSchema[] {
  const { options, key, pipe, _def: def } = schema as Valibot & Partial<Zod3>;
  // A union with checks of its own is validated whole.
  const hasChecks = Array.isArray(pipe) || (def?.checks?.length ?? 0) > 0;
  return (key ?? def?.discriminator) === undefined || hasChecks ? [] : (options ?? []);
}

/** The field that tells the alternatives of a discriminated union apart. */
export function discriminatorOf(schema: StandardSchema): string {
  return (schema as Valibot).key ?? (schema as Zod3)['_def'].discriminator ?? '';
}

function only<Field>(shape: Shape<Field>, fields: readonly string[]): Shape<Field> {
  return Object.fromEntries(Object.entries(shape).filter(([name]) => fields.includes(name)));
}

function namesOf<Field>(shape: Shape<Field>, hasDefault: (field: Field) => boolean) {
  const entries = Object.entries(shape);
  const byName = new Map(entries);
  return {
    field: (name: string) => byName.get(name),
    fields: entries.map(([name]) => name),
    defaulted: entries.filter(([, field]) => hasDefault(field)).map(([name]) => name),
  };
}

interface Valibot extends StandardSchema {
  readonly kind: string;
  readonly type: string;
  readonly default?: unknown;
  readonly entries?: Shape<Valibot>;
  readonly pipe?: readonly Valibot[];
  readonly key?: string;
  readonly options?: readonly StandardSchema[];
}

function valibotParts(schema: Valibot): SchemaParts | null {
  const flatten = (item: Valibot): Valibot[] => item.pipe?.flatMap(flatten) ?? [item];
  const [object, ...steps] = flatten(schema).filter(({ kind }) => kind !== 'metadata');
  if (!object?.entries) return null;
  const { entries } = object;
  const run = (...items: object[]): StandardSchema => pipeAsync(...(items as [GenericSchema]));
  const hasDefault = (field: Valibot): boolean =>
    ['optional', 'exact_optional', 'nullish'].includes(field.type) && field.default !== undefined;
  return {
    ...namesOf(entries, hasDefault),
    pick: fields => run({ ...object, entries: only(entries, fields) }),
    rest: steps.length > 0 ? run(unknown(), ...steps) : null,
    isTransformed: steps.some(({ kind }) => kind !== 'validation'),
    isClosed: ['object', 'strict_object'].includes(object.type),
  };
}

interface Zod4 extends StandardSchema {
  readonly def: {
    readonly type: string;
    readonly shape?: Shape<Zod4>;
    readonly checks?: readonly unknown[];
    readonly catchall?: Zod4;
    readonly innerType?: Zod4;
    readonly in?: Zod4;
    readonly out?: Zod4;
  };
  clone(def: object): Zod4;
  /** Missing in Zod Mini. */
  loose?(): Zod4;
}

function zod4Parts(schema: Zod4): SchemaParts | null {
  const { def } = schema;
  if (def.in && def.out) {
    const inner = zod4Parts(def.in);
    const rest = inner?.rest ? schema.clone({ ...def, in: inner.rest }) : def.out;
    if (!inner || (!inner.rest && def.checks?.length)) return null;
    return { ...inner, rest, isTransformed: true };
  }
  const { shape, checks = [] } = def;
  if (!shape) return null;
  const loose = checks.length > 0 ? schema.loose?.() : null;
  if (loose === undefined) return null;
  const hasDefault = ({ def: field }: Zod4): boolean => {
    const inner = field.innerType ?? field.in;
    return ['default', 'prefault'].includes(field.type) || (!!inner && hasDefault(inner));
  };
  return {
    ...namesOf(shape, hasDefault),
    pick: fields => schema.clone({ ...def, shape: only(shape, fields), checks: [] }),
    rest: loose && loose.clone({ ...loose.def, shape: {}, checks }),
    isClosed: (def.catchall?.def.type ?? 'never') === 'never',
    isTransformed: false,
  };
}

interface Zod3 extends StandardSchema {
  readonly _def: {
    readonly typeName: string;
    readonly unknownKeys?: string;
    readonly catchall?: Zod3;
    readonly innerType?: Zod3;
    readonly schema?: Zod3;
    readonly effect?: { readonly type: string };
    readonly discriminator?: string;
    readonly checks?: readonly unknown[];
  };
  readonly shape?: Shape<Zod3>;
  pick(mask: Shape<true>): Zod3;
  passthrough(): Zod3;
}

function zod3Parts(schema: Zod3): SchemaParts | null {
  const { _def: def, shape } = schema;
  if (def.schema && def.effect) {
    const inner = def.effect.type === 'preprocess' ? null : zod3Parts(def.schema);
    if (!inner) return null;
    const Effects = schema.constructor as new (def: object) => Zod3;
    return {
      ...inner,
      rest: new Effects({ ...def, schema: inner.rest ?? def.schema.pick({}).passthrough() }),
      isTransformed: inner.isTransformed || def.effect.type === 'transform',
    };
  }
  if (!shape) return null;
  const hasDefault = ({ _def: field }: Zod3): boolean => {
    const inner = field.innerType ?? field.schema;
    return field.typeName === 'ZodDefault' || (!!inner && hasDefault(inner));
  };
  return {
    ...namesOf(shape, hasDefault),
    pick: fields => schema.pick(Object.fromEntries(fields.map(field => [field, true]))),
    isClosed: def.unknownKeys !== 'passthrough' && def.catchall?.['_def'].typeName === 'ZodNever',
    rest: null,
    isTransformed: false,
  };
}

interface ArkType extends StandardSchema {
  readonly kind: string;
  readonly inner: { readonly structure?: unknown; readonly predicate?: unknown };
  readonly props: readonly { readonly key: string; readonly value: StandardSchema }[];
  pick(...fields: readonly string[]): ArkType;
}

function arkTypeParts(schema: ArkType): SchemaParts | null {
  const { kind, inner } = schema;
  if (kind !== 'intersection' || !inner.structure || inner.predicate) return null;
  const shape = Object.fromEntries(schema.props.map(prop => [prop.key, prop]));
  return {
    ...namesOf(shape, prop => 'default' in prop),
    field: name => schema.props.find(({ key }) => key === name)?.value,
    pick: fields => schema.pick(...Object.keys(only(shape, fields))),
    isClosed: false,
    rest: null,
    isTransformed: false,
  };
}
