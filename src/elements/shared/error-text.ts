import { messageOf, TabringError } from '../../core/kernel/errors.ts';
import { ERROR_TEXTS } from '../texts/errors.ts';

/** An error in words for the user of a page. */
export interface ErrorText {
  /** What happened, in a few words and without a full stop. */
  readonly title: string;
  /** What it means or what the user can do, in whole sentences. */
  readonly advice: string;
}

/** Explains a thrown value to the user of a page: a `TabringError` by its code, anything else by its message. */
export function explainError(thrown: unknown): ErrorText {
  if (isTabringError(thrown)) return describeError(thrown);
  return { title: 'Unexpected error', advice: messageOf(thrown) };
}

/** The English explanation of an error, by its code. */
export function describeError({ code }: TabringError): ErrorText {
  return { title: ERROR_TEXTS[`error.${code}`], advice: ERROR_TEXTS[`advice.${code}`] };
}

/** Whether the error has ended the network for this link, so that neither a reload nor another attempt helps. */
export function isEndOfLink({ code }: TabringError): boolean {
  return code === 'secret-changed' || code === 'vault-deleted';
}

/** Converts a thrown value to a `TabringError`: anything else comes from a bug. */
export function toTabringError(thrown: unknown): TabringError {
  if (isTabringError(thrown)) return thrown;
  return new TabringError('unreachable', messageOf(thrown), { cause: thrown });
}

/** Checks by structure, because a page may contain the library twice, each copy with its own class, or get its ring from another window. */
export function isTabringError(thrown: unknown): thrown is TabringError {
  return (
    Object.prototype.toString.call(thrown) === '[object Error]' &&
    Object.hasOwn(ERROR_TEXTS, `error.${(thrown as TabringError).code}`)
  );
}
