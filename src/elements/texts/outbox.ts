/** The English texts of `<ring-outbox>`. */
export const OUTBOX_TEXTS = {
  'outbox.connecting': 'Connecting…',
  'outbox.catchingUp': 'Catching up…',
  'outbox.offline': 'Offline',
  'outbox.online': 'Online',
  'outbox.waiting': {
    one: '{status} · {count} change waiting',
    other: '{status} · {count} changes waiting',
  },
  'outbox.saving': 'Saving…',
  'outbox.saved': 'All changes saved',
  'outbox.notSaved': { one: '{count} change not saved', other: '{count} changes not saved' },
  'outbox.localFiles': {
    one: '{count} file is still only in this browser',
    other: '{count} files are still only in this browser',
  },
  'outbox.lastContact': 'Last contact: {time}.',
  'outbox.durable': 'Changes are kept in this browser and sent later.',
  'outbox.notDurable': 'Changes are lost if this tab closes.',
  'outbox.left': 'This page cannot save changes any more. Reload it.',
  'outbox.pending': 'Waiting changes',
  /** An action without `describe`. Its name is your own, or that of a call such as `tasks.update`. */
  'outbox.action': '{name}',
  /** The same for a write of one row. `values` lists its key and its fields, as in `id: 7, name: Ann`. */
  'outbox.write': '{name} ({values})',
  'outbox.morePending': {
    one: 'And {count} change more, waiting.',
    other: 'And {count} changes more, waiting.',
  },
  'outbox.moreRejected': {
    one: 'And {count} change more, not saved.',
    other: 'And {count} changes more, not saved.',
  },
  'outbox.otherNetwork': 'This network was started again without the data that you see here.',
  'outbox.otherNetworkAdvice':
    'Wait for a browser that has the data. Or continue: the rows shown here are then replaced.',
  'outbox.continue': 'Continue in this network',
  'outbox.blocked':
    'This page cannot send this change. Reload it: a newer version may send it. If another page has made the change, open that one.',
  'outbox.discard': 'Discard the change',
  /** For a waiting change that fails on this browser's rows. It is still sent. */
  'outbox.failing': 'Will probably not be saved:',
  'outbox.rejected': 'Not saved:',
  'outbox.retry': 'Try again',
  /** In place of `outbox.retry`, for an edit that would replace another person's change. */
  'outbox.replace': 'Apply my change anyway',
  'outbox.dismiss': 'Dismiss',
  'outbox.full': 'The disk is full. Changes cannot be saved or sent until there is room.',
  /** `message` is English. There is also `{code}`. */
  'outbox.failed': 'The outbox does not work: {message}',

  'rejected.duplicate': 'Such an entry exists already.',
  'rejected.not-found': 'What it changes or refers to does not exist any more.',
  'rejected.overlap': 'It overlaps another entry.',
  'rejected.referenced': 'Other entries still refer to it.',
  'rejected.changed': 'Somebody else has changed it in the meantime.',
  'rejected.unseen': 'It would remove or replace changes that you have not seen.',
  'rejected.values': '{field}: your change is “{mine}”, and it is now “{theirs}”.',
  'rejected.theirValue': '{field} is now “{theirs}”.',
  /** Stands for a missing or empty value in the two texts above. */
  'rejected.empty': '(empty)',
  'rejected.dependent': 'It depends on an earlier change that was not saved.',
  'rejected.replaced': 'What it changes was deleted or replaced in the meantime.',
  'rejected.cancelled': 'It was cancelled.',
  'rejected.outcome-unknown': 'It may have been saved after all. Check the data.',
  /** Another error of the library. `message` is English, except for what your validators and rules say. There is also `{code}`. */
  'rejected.other': '{message}',
} as const;
