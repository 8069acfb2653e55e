import { codeOf, messageOf } from '../../../kit/errors.ts';

/** The messages of these codes are written for programmers. */
const TEXTS = new Map<unknown, string>([
  ['already-admitted', 'This device has joined already.'],
  ['denied', 'You are not allowed to do this.'],
  [
    'invalid-invitation',
    'This link is used up, expired, withdrawn or incomplete. Ask for a new one.',
  ],
  ['last-admin', 'The group needs an admin. Make another member an admin first.'],
  ['timeout', 'There was no answer in time. Try again.'],
  ['unreachable', 'There is no connection. Try again later.'],
]);

export function describeFailure(error: unknown): string {
  return TEXTS.get(codeOf(error)) ?? `This has failed: ${messageOf(error)}`;
}

export function counted(count: number, noun: string): string {
  return `${count.toLocaleString('en')} ${noun}${count === 1 ? '' : 's'}`;
}

export function dateOf(timeMs: number): string {
  return new Date(timeMs).toLocaleString('en', { dateStyle: 'medium', timeStyle: 'short' });
}
