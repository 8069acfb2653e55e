/** What a message or a stored record may hold: JSON-like data plus bytes. */
export type Value =
  | null
  | boolean
  | number
  | string
  | Uint8Array
  | readonly Value[]
  | { readonly [key: string]: Value };

/**
 * The part of `T` that can be a `Value`. A parameter of type `T & Storable<T>` accepts objects of an
 * `interface`, which TypeScript does not accept as a `Value`, and refuses those with a function or a `Date` in
 * them.
 */
export type Storable<T> = T extends Value
  ? T
  : T extends bigint | symbol | undefined | ((...args: never) => unknown)
    ? never
    : { readonly [K in keyof T]: Storable<T[K]> };
