/** Whether two stored values are the same, down to the last field. Order of fields does not count. */
export function isSameValue(a: unknown, b: unknown): boolean {
  if (a === b) return true; // A store keeps −0 as 0.
  if (typeof a !== 'object' || typeof b !== 'object' || a === null || b === null) return false;
  if (a instanceof Uint8Array || b instanceof Uint8Array) return areSameBytes(a, b);
  if (Array.isArray(a) !== Array.isArray(b)) return false;
  const left = Object.entries(a);
  const right = b as Record<string, unknown>;
  if (left.length !== Object.keys(right).length) return false;
  return left.every(([name, value]) => name in right && isSameValue(value, right[name]));
}

/** Pictures have hundreds of thousands: as entries of an object they would take a hundred times as long. */
function areSameBytes(a: object, b: object): boolean {
  if (!(a instanceof Uint8Array && b instanceof Uint8Array) || a.length !== b.length) return false;
  return a.every((byte, at) => byte === b[at]);
}
