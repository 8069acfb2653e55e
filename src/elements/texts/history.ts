/** The English texts of `<ring-history>`. */
export const historyTexts = {
  'history.loading': 'Loading…',
  'history.waiting': 'The history appears when this page is connected.',
  'history.empty': 'No changes yet.',
  'history.more': 'Show earlier changes',
  /** `time` is that of the newest dropped entry. */
  'history.dropped': 'Earlier changes were removed to make room. The last of them: {time}.',
  'history.anonymous': 'Somebody',
  'history.isRevert': 'took a change back',
  'history.isPartialRevert': 'took a part of a change back',

  /** `row` is one of the next two. */
  'history.insert': 'Added {row}',
  'history.restore': 'Restored {row}',
  'history.delete': 'Deleted {row}',
  'history.update': 'Changed {row}',
  'history.named': '“{name}”',
  'history.unnamed': 'an item of {collection}',
  'history.others': {
    one: '{change}, with {count} more item',
    other: '{change}, with {count} more items',
  },
  /** `field` is the name of a field in your schema. */
  'history.field': '{field}: {before} → {after}',
  'history.fieldChanged': '{field} changed',
  'history.none': 'empty',

  'history.revert': 'Take back',
  'history.revertRest': 'Take back the rest',
  'history.reverting': 'Taking back…',
  'history.reverted': 'Taken back',
  'history.irreversible': 'Cannot be taken back',
  'history.nothing': 'This has been taken back already.',
  'history.refused': 'Not taken back:',
  'history.changed': 'It has been changed again since. Take the later change back first.',
  /** `row` is `history.named` or `history.unnamed`. */
  'history.rowChanged': '{row} has been changed again since.',
  /** It follows the text of a constraint. */
  'history.rowAffected': 'This concerns {row}.',
  /** `change` is the description of the later entry. */
  'history.later': 'Take this back first: {change} ({author}, {time}).',
  'history.duplicate': 'Such an item exists already.',
  'history.not-found': 'This entry, or something that it refers to, does not exist any more.',
  'history.overlap': 'It would overlap another item.',
  'history.referenced': 'Other items refer to it.',
  'history.outdated': 'This page is out of date. Reload it.',
  'history.store-full': 'There is no room. Delete something first.',
  'history.unreachable': 'There is no connection. Try again later.',
  'history.outcome-unknown':
    'The connection was lost. The list will show whether it was taken back.',
  /** `message` is English. There is also `{code}`. */
  'history.failed': '{message}',
} as const;
