// The durability of files. Not an entry of the package: `openFiles` uses it.
import type { Tabring } from '../../../index.ts';
import { Keeping } from './keeping.ts';
import type { Context } from './port.ts';
import { portOf } from './ring-port.ts';
import { checkTiming, type KeepingTiming } from './timing.ts';

export type { Addition } from './custodian.ts';
export type { Keeping, Location } from './keeping.ts';
export type { Transfer } from './port.ts';
export { INLINE_BYTES } from './record.ts';
export type { KeepingTiming } from './timing.ts';

export interface KeepingOptions extends Pick<Context, 'disk' | 'transfer' | 'space' | 'copies'> {
  readonly ring: Tabring;
  readonly timing?: Partial<KeepingTiming> | undefined;
}

/** Starts a tab's part in keeping files. Throws `invalid-argument` for a wrong `timing`. */
export function startKeeping({ ring, timing: given, ...options }: KeepingOptions): Keeping {
  const timing = checkTiming(given);
  return new Keeping({ ...options, timing, port: portOf(ring, timing.pollMs) });
}
