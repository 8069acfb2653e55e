import { LABEL_CHARS_MAX, PLACEMENT_OPTIONS, ROLES } from '../../core/ring/traits.ts';
import type { PlacementOption, Role } from '../../core/ring/traits.ts';
import { invalid } from '../arguments.ts';

export function checkRole(given: unknown): Role {
  const role = ROLES.find(known => known === given);
  if (role) return role;
  throw invalid(
    `role must be 'auto', 'member', 'host', 'guest' or 'always-on', got ${show(given)}`,
  );
}

export function checkPlacement(given: unknown = 'auto'): PlacementOption {
  const placement = PLACEMENT_OPTIONS.find(known => known === given);
  if (placement) return placement;
  throw invalid(`placement must be 'auto' or 'spread', got ${show(given)}`);
}

function show(given: unknown): string {
  return typeof given === 'string' ? `'${given.slice(0, 32)}'` : typeof given;
}

/** Null for a missing or empty label. */
export function checkLabel(label: unknown = ''): string | null {
  if (typeof label === 'string' && label.length <= LABEL_CHARS_MAX) {
    return label === '' ? null : label.toWellFormed();
  }
  const got = typeof label === 'string' ? `${label.length} characters` : typeof label;
  throw invalid(`label must be a string of at most ${LABEL_CHARS_MAX} characters, got ${got}`);
}
