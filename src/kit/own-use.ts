/**
 * An option of `pin` and `free` that is not part of the package's API. With it, a layer such as the drive manages its
 * own use of a file, and leaves the holds of the application's plain `add` of equal content alone.
 */
export const OWN_USE = /* @__PURE__ */ Symbol('own use');

/** The options with `OWN_USE`. */
export function asOwnUse<Options extends object>(options: Options): Options {
  return { ...options, [OWN_USE]: true };
}
