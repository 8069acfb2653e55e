import type { StandardSchema } from './standard-schema.ts';

/** The validator of an array's elements, or of an object. */
export interface Contents {
  readonly type: 'array' | 'object';
  readonly schema: StandardSchema;
}

/** The properties that are read of a validator of Valibot, Zod or ArkType. */
interface Node extends StandardSchema {
  readonly kind?: string;
  readonly pipe?: readonly Node[];
  readonly wrapped?: Node;
  readonly item?: Node;
  readonly def?: ZodDefinition;
  readonly _def?: ZodDefinition;
  readonly inner?: { readonly structure?: { readonly sequence?: { readonly variadic?: Node } } };
}

interface ZodDefinition {
  readonly typeName?: string;
  readonly innerType?: Node;
  readonly element?: Node;
  readonly type?: Node;
}

/**
 * Looks through wrappers such as `optional` and `nullable`. Returns null behind a transform, whose output need not have
 * the declared shape. Any other validator is returned as an object: `partsOf` decides whether it is one.
 */
export function contentsOf(schema: StandardSchema): Contents | null {
  const node = schema as Node;
  if (isTransformed(node)) return null;
  const zod = node.def ?? node['_def'];
  const wrapped = node.wrapped ?? zod?.innerType;
  if (wrapped) return contentsOf(wrapped);
  const element =
    node.item ??
    (zod?.typeName === 'ZodArray' ? zod.type : zod?.element) ??
    node.inner?.structure?.sequence?.variadic;
  return element ? { type: 'array', schema: element } : { type: 'object', schema };
}

/** For Valibot, whose pipes have the properties of their first step. Other libraries wrap the validator instead. */
function isTransformed({ kind, pipe }: Node): boolean {
  return kind === 'transformation' || (Array.isArray(pipe) && pipe.some(isTransformed));
}
