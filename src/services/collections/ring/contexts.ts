import type { Environment } from '../../../index.ts';
import { environmentOf } from '../support/environment.ts';
import type { OperationContext } from './operation-context.ts';

/** The internals of each collection. An import checks its rows against the stored keys and indexes. */
export const contexts = new WeakMap<object, OperationContext>();

/** The environment of a collection's store; the global one for any other value. */
export function environmentOfCollection(collection: unknown): Environment {
  return environmentOf(contexts.get(collection as object)?.layout.store);
}
