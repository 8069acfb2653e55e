import type { Tuning } from '../core/peer/tuning.ts';
import { invalid } from './arguments.ts';

/**
 * The allowed range of each setting. Within them, peers of one ring with different settings neither suspect each
 * other wrongly nor overload each other.
 */
const RANGES: Readonly<Record<keyof Tuning, readonly [min: number, max: number]>> = {
  heartbeatMs: [200, 2_000],
  patienceMs: [500, 10_000],
  stabilizeMs: [200, 3_000],
  linkCountMin: [4, 200],
  repeatMs: [200, 10_000],
  backgroundShare: [0, 1],
  uploadKbps: [16, 10_000_000],
};

/** Throws `invalid-argument` unless every setting is known, and each within its range. */
export function checkTuning(changes: unknown): Partial<Tuning> {
  if (typeof changes !== 'object' || changes === null) {
    throw invalid('configure expects an object, such as { heartbeatMs: 300 }');
  }
  for (const [name, value] of Object.entries(changes)) {
    const known = Object.keys(RANGES).join(', ');
    if (!Object.hasOwn(RANGES, name)) {
      const text = `unknown setting ${JSON.stringify(name.slice(0, 40))}; expected one of ${known}`;
      throw invalid(text);
    }
    if (name === 'uploadKbps' && value === null) continue;
    const [min, max] = RANGES[name as keyof Tuning];
    const isWhole = name !== 'linkCountMin' || Number.isInteger(value);
    if (typeof value !== 'number' || !isWhole || !(value >= min && value <= max)) {
      const given = typeof value === 'number' ? value : typeof value;
      const kind = name === 'linkCountMin' ? 'an integer' : 'a number';
      throw invalid(`${name} must be ${kind} from ${min} to ${max}, got ${given}`);
    }
  }
  return changes;
}
