import { TabringError } from 'tabring';
import { explainError } from 'tabring/elements';

const EUROS = new Intl.NumberFormat('en', { style: 'currency', currency: 'EUR' });

/** An amount of money, such as "€12.50". */
export function euros(cents: number): string {
  return EUROS.format(cents / 100);
}

/** A number with its noun, such as "1 peer" or "3 peers". */
export function counted(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? '' : 's'}`;
}

/** An error as one or two sentences. */
export function inWords(error: unknown): string {
  if (error instanceof Error && !(error instanceof TabringError)) {
    return error.message.replace(/^./, first => first.toUpperCase()).replace(/\.?$/, '.');
  }
  const { title, advice } = explainError(error);
  return `${title}. ${advice}`;
}
