import { messageOf, TabringError, type TabringErrorCode } from '../../core/kernel/errors.ts';

/** An error in words for the user of a page. */
export interface ErrorText {
  /** What happened, in a few words and without a full stop. */
  readonly title: string;
  /** What it means or what the user can do, in whole sentences. */
  readonly advice: string;
}

const TEXTS: Readonly<Record<TabringErrorCode, ErrorText>> = {
  aborted: { title: 'Cancelled', advice: 'The operation was cancelled before it finished.' },
  timeout: { title: 'Timed out', advice: 'The other tabs did not answer in time. Try again.' },
  'invalid-argument': { title: 'Invalid input', advice: 'A value or a setting is not valid.' },
  unsupported: {
    title: 'Not supported by this browser',
    advice: 'WebRTC is missing or turned off, so other browsers cannot be reached.',
  },
  'no-majority': {
    title: 'Too few replicas are online',
    advice: 'A majority of the tabs that store this key must answer. Nothing was changed.',
  },
  conflict: {
    title: 'Conflict with other writes',
    advice: 'Other tabs changed the same data at the same time. Nothing was written. Try again.',
  },
  'outcome-unknown': {
    title: 'Not confirmed',
    advice: 'The change was sent, but may or may not take effect. Read the key to find out.',
  },
  unreachable: {
    title: 'Other tabs cannot be reached',
    advice: 'None of the known tabs answers. Check the network connection.',
  },
  'other-release': {
    title: 'Other tabs run another version',
    advice: 'Close or reload them. This tab then continues automatically.',
  },
  'nobody-there': {
    title: 'Network not found',
    advice: 'No other tab is online. Check the name of the network and its secret.',
  },
  'always-on-away': {
    title: 'Waiting for the always-on peer',
    advice:
      'This device has no data yet. It joins as soon as that peer or another member is online.',
  },
  'background-failed': {
    title: 'Background work failed',
    advice: 'The browser’s console has the details.',
  },
  'handler-failed': {
    title: 'The request failed',
    advice: 'The other tab received the request and answered with an error.',
  },
  'no-handler': {
    title: 'The request is not supported',
    advice: 'The other tab has no handler for this request.',
  },
  busy: { title: 'Too many requests', advice: 'A limit was reached. Try again in a moment.' },
  'signaling-unreachable': {
    title: 'The signaling server does not answer',
    advice: 'Connected tabs keep working, but tabs of other browsers cannot join.',
  },
  'signaling-invalid': {
    title: 'Not a signaling server',
    advice: 'The server sent an unexpected response. Check the signaling URL.',
  },
  'store-full': {
    title: 'Storage is full',
    advice: 'The browser has no space left for this tab’s data.',
  },
  'store-failed': {
    title: 'Storage is not available',
    advice: 'The browser does not let this page store data. This is common in private windows.',
  },
  'store-lost': {
    title: 'This tab’s data was cleared',
    advice: 'The user or the browser deleted the site’s data. The tab continues as a new peer.',
  },
  'store-retired': {
    title: 'Some changes may be missing',
    advice:
      'Your work was combined with that of others, and that may have dropped a change. This browser keeps a copy of what it had.',
  },
  'rolled-back': {
    title: 'The server has lost recent changes',
    advice:
      'It was put back to an earlier state. Tell its operator, and keep the data of this site.',
  },
  superseded: {
    title: 'Another tab took over',
    advice: 'Another tab of this browser now runs this tab’s peer.',
  },
  left: { title: 'Not on the ring', advice: 'This tab has left the ring.' },
};

/** Explains a thrown value to the user of a page: a `TabringError` by its code, anything else by its message. */
export function explainError(thrown: unknown): ErrorText {
  if (isTabringError(thrown)) return describeError(thrown);
  return { title: 'Unexpected error', advice: messageOf(thrown) };
}

/** The explanation of an error, by its code. */
export function describeError(error: TabringError): ErrorText {
  return TEXTS[error.code];
}

/** Converts a thrown value to a `TabringError`: anything else comes from a bug. */
export function toTabringError(thrown: unknown): TabringError {
  if (isTabringError(thrown)) return thrown;
  return new TabringError('unreachable', messageOf(thrown), { cause: thrown });
}

/** Checks by structure, because a page may contain the library twice, each copy with its own class. */
function isTabringError(thrown: unknown): thrown is TabringError {
  return (
    thrown instanceof Error &&
    'code' in thrown &&
    typeof thrown.code === 'string' &&
    Object.hasOwn(TEXTS, thrown.code)
  );
}
