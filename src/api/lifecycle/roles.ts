import { LABEL_CHARS_MAX, ROLES, type Role } from '../../core/ring/traits.ts';
import { invalid } from '../arguments.ts';

export function checkRole(given: unknown): Role {
  const role = ROLES.find(known => known === given);
  if (role) return role;
  const got = typeof given === 'string' ? `'${given.slice(0, 32)}'` : typeof given;
  throw invalid(`role must be 'auto', 'member', 'guest' or 'always-on', got ${got}`);
}

/** Null for a missing or empty label. */
export function checkLabel(label: unknown = ''): string | null {
  if (typeof label === 'string' && label.length <= LABEL_CHARS_MAX) {
    return label === '' ? null : label.toWellFormed();
  }
  const got = typeof label === 'string' ? `${label.length} characters` : typeof label;
  throw invalid(`label must be a string of at most ${LABEL_CHARS_MAX} characters, got ${got}`);
}
