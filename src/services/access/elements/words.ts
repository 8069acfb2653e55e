import type { ACCESS_TEXTS } from '../../../elements/texts/access.ts';
import type { Translator } from '../../../elements/texts/translator.ts';
import { codeOf, messageOf } from '../../../kit/errors.ts';

export type Key = keyof typeof ACCESS_TEXTS;
export type Words = Translator<Key>;

/** The messages of these codes are written for programmers. */
const EXPLAINED_CODES = [
  'already-admitted',
  'denied',
  'invalid-invitation',
  'last-admin',
  'timeout',
  'unreachable',
] as const;

export function describeFailure(error: unknown, words: Words): string {
  const code = codeOf(error);
  const explained = EXPLAINED_CODES.find(each => each === code);
  return words.text(`failure.${explained ?? 'other'}`, {
    message: messageOf(error),
    code: typeof code === 'string' ? code : '',
  });
}
