// The SQL front end for other layers of this package. It is apart from the entry of collections, which loads SQL on
// demand.
export { CollectionError } from '../model/errors.ts';
export { sizeOf } from '../model/values/value-size.ts';
export { OPERATIONS } from './operations.ts';
export { parse } from './parse.ts';
export type { Expression, Select } from './syntax.ts';
export { QueryText } from './tokens.ts';
export { compare, toTruth, ValueError, type Datum } from './values.ts';
