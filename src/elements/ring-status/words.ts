import type { ERROR_TEXTS } from '../texts/errors.ts';
import type { STATUS_TEXTS } from '../texts/status.ts';
import type { Translator } from '../texts/translator.ts';

export type Words = Translator<keyof typeof STATUS_TEXTS | keyof typeof ERROR_TEXTS>;
