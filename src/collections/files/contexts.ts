import type { OperationContext } from '../operation-context.ts';

/** The internals of each collection. An import checks its rows against the stored keys and indexes. */
export const contexts = new WeakMap<object, OperationContext>();
