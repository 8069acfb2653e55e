import type { ImportFileOptions } from './options.ts';

/** Why a value cannot be trusted. A row that uses it is refused. */
export interface Doubt {
  readonly problem: string;
  readonly advice?: readonly [option: keyof ImportFileOptions, text: string];
}
