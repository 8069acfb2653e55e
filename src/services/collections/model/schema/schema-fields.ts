import type { StandardSchema } from './standard-schema.ts';

/** `date`, `datetime` and `time` are strings in ISO 8601. `json` is an array, an object or bytes. */
export type FieldType =
  | 'string'
  | 'number'
  | 'boolean'
  | 'null'
  | 'json'
  | 'date'
  | 'datetime'
  | 'time';

/** Whether a field of this type holds a date, a time of day, or both. */
export function isTemporal(type: FieldType | 'missing'): boolean {
  return type === 'date' || type === 'datetime' || type === 'time';
}

export interface FieldShape {
  /** Null if the validator does not declare them. */
  readonly types: readonly FieldType[] | null;
  readonly isOptional: boolean;
  /** False only if the validator is known to return valid values of this field unchanged. */
  readonly mayTransform: boolean;
}

export interface RowShape {
  readonly fields: ReadonlyMap<string, FieldShape>;
  /** Whether the validator may keep fields that it does not list. */
  readonly isOpen: boolean;
}

type Side = 'input' | 'output';
type Types = FieldShape['types'];

/**
 * The top-level fields that a validator accepts or returns, read from its Standard JSON Schema or, for Valibot, from
 * the schema object. Returns null if it describes neither. Never calls `validate`.
 */
export function describeSchema(schema: StandardSchema, side: Side): RowShape | null {
  if ('kind' in schema && schema['~standard'].vendor === 'valibot') {
    return valibotRow(schema as unknown as ValibotNode, side);
  }
  const root = jsonSchemaOf(schema, side);
  return root && jsonRow(root, root, 0);
}

function unionOf(options: readonly Types[]): Types {
  return options.includes(null) ? null : [...new Set(options.flatMap(types => types ?? []))];
}

function typesOfValues(values: readonly unknown[]): Types {
  return unionOf(values.map(value => typesOfName(value === null ? 'null' : typeof value)));
}

function typesOfName(name: string): Types {
  if (name === 'string' || name === 'boolean' || name === 'null') return [name];
  if (name === 'number' || name === 'integer') return ['number'];
  return /array|object|record|tuple/.test(name) ? ['json'] : null;
}

/** The fields of all alternatives of a union, or of all parts of an intersection. */
function mergeRows(rows: readonly (RowShape | null)[], isUnion: boolean): RowShape | null {
  const known = rows.filter(row => row !== null);
  if (known.length < rows.length) return null;
  const fields = new Map<string, FieldShape>();
  for (const name of new Set(known.flatMap(row => [...row.fields.keys()]))) {
    const shapes = known.flatMap(row => row.fields.get(name) ?? []);
    fields.set(name, {
      types: unionOf(shapes.map(shape => shape.types)),
      isOptional: (isUnion && shapes.length < known.length) || shapes.some(one => one.isOptional),
      mayTransform: shapes.some(shape => shape.mayTransform),
    });
  }
  return { fields, isOpen: known.some(row => row.isOpen) };
}

/** Limits how far references and alternatives are followed: a schema may refer to itself. */
const DEPTH_MAX = 8;

interface JsonSchema {
  readonly $ref?: string;
  readonly $defs?: Readonly<Record<string, JsonSchema>>;
  readonly type?: string | readonly string[];
  readonly format?: string;
  readonly const?: unknown;
  readonly enum?: readonly unknown[];
  readonly anyOf?: readonly JsonSchema[];
  readonly oneOf?: readonly JsonSchema[];
  readonly allOf?: readonly JsonSchema[];
  readonly properties?: Readonly<Record<string, JsonSchema>>;
  readonly required?: readonly string[];
  readonly additionalProperties?: unknown;
}

/** By format of JSON Schema, and by type of Valibot's action. */
const FORMATS = new Map<string | undefined, FieldType>([
  ['date', 'date'],
  ['iso_date', 'date'],
  ['date-time', 'datetime'],
  ['iso_date_time', 'datetime'],
  ['iso_date_time_second', 'datetime'],
  ['iso_timestamp', 'datetime'],
  ['time', 'time'],
  ['iso_time', 'time'],
  ['iso_time_second', 'time'],
]);

/** Makes Zod and ArkType describe what they can, instead of throwing on a transform. */
const LENIENT = new Map<string, object>([
  ['zod', { unrepresentable: 'any' }],
  ['arktype', { fallback: ({ base }: { readonly base: unknown }) => base }],
]);

function jsonSchemaOf(schema: StandardSchema, side: Side): JsonSchema | null {
  const { vendor, jsonSchema } = schema['~standard'] as {
    readonly vendor: string;
    readonly jsonSchema?: Record<Side, (options: object) => JsonSchema>;
  };
  try {
    const options = { target: 'draft-2020-12', libraryOptions: LENIENT.get(vendor) };
    return jsonSchema?.[side](options) ?? null;
  } catch {
    return null; // The standard lets a converter throw for a schema that it cannot express.
  }
}

function resolve(node: JsonSchema, root: JsonSchema): JsonSchema {
  if (node.$ref === undefined) return node;
  return node.$ref === '#' ? root : (root.$defs?.[node.$ref.replace('#/$defs/', '')] ?? {});
}

function jsonRow(given: JsonSchema, root: JsonSchema, depth: number): RowShape | null {
  const node = resolve(given, root);
  const parts = node.anyOf ?? node.oneOf ?? node.allOf;
  if (!node.properties) {
    if (!parts || depth > DEPTH_MAX) return null;
    const rows = parts.map(part => jsonRow(part, root, depth + 1));
    return mergeRows(rows, parts !== node.allOf);
  }
  const fields = new Map<string, FieldShape>();
  for (const [name, field] of Object.entries(node.properties)) {
    const isOptional = !node.required?.includes(name) || Object.hasOwn(field, 'default');
    fields.set(name, { types: jsonTypes(field, root, 0), isOptional, mayTransform: true });
  }
  return { fields, isOpen: node.additionalProperties !== false };
}

function jsonTypes(given: JsonSchema, root: JsonSchema, depth: number): Types {
  const node = resolve(given, root);
  if (node.type !== undefined) {
    const text = FORMATS.get(node.format) ?? 'string';
    return unionOf(
      [node.type].flat().map(name => (name === 'string' ? [text] : typesOfName(name))),
    );
  }
  if (node.const !== undefined || node.enum) return typesOfValues(node.enum ?? [node.const]);
  const options = node.anyOf ?? node.oneOf;
  if (!options || depth > DEPTH_MAX) return null;
  return unionOf(options.map(option => jsonTypes(option, root, depth + 1)));
}

/** A schema or an action of Valibot, which has a JSON Schema only through a separate package. */
interface ValibotNode {
  readonly kind: string;
  readonly type: string;
  readonly pipe?: readonly ValibotNode[];
  readonly entries?: Readonly<Record<string, ValibotNode>>;
  readonly wrapped?: ValibotNode;
  readonly options?: readonly unknown[];
  readonly literal?: unknown;
  readonly default?: unknown;
  readonly fallback?: unknown;
}

function stepsOf(node: ValibotNode): readonly ValibotNode[] {
  return node.pipe?.flatMap(stepsOf) ?? [node];
}

/** The steps of a pipe that say something about one side: for the output, those after the last transform. */
function stepsFor(node: ValibotNode, side: Side): readonly ValibotNode[] {
  const steps = stepsOf(node);
  if (side === 'input') return steps;
  return steps.slice(steps.findLastIndex(step => step.kind === 'transformation') + 1);
}

function valibotRow(node: ValibotNode, side: Side): RowShape | null {
  const base = stepsFor(node, side).find(step => step.kind === 'schema');
  const isTransformed = stepsOf(node).some(step => step.kind === 'transformation');
  if (base?.options && /^(union|variant|intersect)$/.test(base.type) && !isTransformed) {
    const rows = base.options.map(option => valibotRow(option as ValibotNode, side));
    return mergeRows(rows, base.type !== 'intersect');
  }
  if (!base?.entries) return null;
  const fields = new Map<string, FieldShape>();
  for (const [name, field] of Object.entries(base.entries)) {
    fields.set(name, {
      types: valibotTypes(field, side),
      isOptional: /optional|nullish|undefinedable/.test(field.type) || field.fallback !== undefined,
      mayTransform: isTransformed || !isPlain(field),
    });
  }
  return { fields, isOpen: base.type !== 'object' && base.type !== 'strict_object' };
}

function valibotTypes(node: ValibotNode, side: Side): Types {
  const steps = stepsFor(node, side);
  // A conversion such as pipe(unknown(), transform(Number), number()) names its type last.
  const base = steps.find(step => step.kind === 'schema' && !/^(unknown|any)$/.test(step.type));
  if (!base) return null;
  if (base.wrapped) {
    const isNullable = base.type === 'nullable' || base.type === 'nullish';
    return unionOf([valibotTypes(base.wrapped, side), isNullable ? ['null'] : []]);
  }
  if (base.type === 'literal') return typesOfValues([base.literal]);
  if (base.type === 'picklist' || base.type === 'enum') return typesOfValues(base.options ?? []);
  if (base.type === 'union' || base.type === 'variant') {
    return unionOf((base.options ?? []).map(option => valibotTypes(option as ValibotNode, side)));
  }
  if (base.type !== 'string') return typesOfName(base.type);
  return [steps.map(step => FORMATS.get(step.type)).find(Boolean) ?? 'string'];
}

function isPlain(node: ValibotNode): boolean {
  if (node.fallback !== undefined) return false;
  if (node.pipe) return node.pipe.every(isPlain);
  if (node.default !== undefined && !/optional/.test(node.type)) return false; // Replaces null.
  if (node.wrapped) return isPlain(node.wrapped);
  if (node.kind !== 'schema') return node.kind !== 'transformation';
  return /^(string|number|boolean|null|literal|picklist|enum)$/.test(node.type);
}
