/** In spread placement each tab holds replicas, and it is not known which of the missing ones share a browser. */
export const SPREAD_TEXTS = {
  'missing.uncounted': 'Waiting for one or more other browsers to open this page.',
  'missing.unnamedTab': 'Unnamed tab ({name})',
} as const;

/** Whom a new device waits for. */
export const AWAY_TEXTS = {
  'away.browsers': { one: 'One browser has the data.', other: '{count} browsers have the data.' },
  'away.crowd': 'Many browsers have the data.',
  'away.since': 'Last online: {time}.',
} as const;

/** The English texts of `<ring-status>`, and of the message of `<tab-ring>`. */
export const STATUS_TEXTS = {
  'status.idle': 'Not connected',
  'status.failed': 'Could not connect',
  'status.joining': 'Connecting…',
  'status.joined': 'Connected',
  'status.withoutServer': 'Connected to the others',
  'status.blocked': 'Waiting',
  'status.alone': 'Nobody else is here',
  'status.isolated': 'Disconnected from the others',
  'status.paused': 'Paused',
  'status.left': 'Disconnected',
  'status.leftAdvice': 'Reload the page to see the latest data.',
  'status.waiting': 'Waiting for the device that keeps the data…',
  ...AWAY_TEXTS,
  'status.retry': 'Try again',
  'status.details': 'Details',
  'status.more': 'and {count} more',
  'status.memoryOnly':
    'This tab keeps data in memory only: data that no other tab holds is lost when it closes.',
  'status.insecure':
    'This page was not loaded over https, so this tab keeps data in memory only: data that no other tab holds is lost when it closes.',
  'status.restricted':
    'The browser restricts this page, as in Lockdown Mode, so this tab keeps data in memory only: data that no other tab holds is lost when it closes.',
  'status.noLocks': 'Without Web Locks, closed tabs take longer to detect.',

  'problem.title': '{title}.',
  /** `message` is English, and meant for developers. Use `{code}` or an empty text instead. */
  'problem.details': '{message}',
  'problem.continued': 'Continuing without the others',
  'problem.restored': 'The data was put back to a backup',
  'problem.files': 'The server has no room for a file',
  'problem.filesAdvice':
    'Others get it only while this page is open. Ask the operator of this site for more space, and do not clear this browser’s data.',
  'problem.dismiss': 'OK',

  'missing.ask': 'Ask {names} to open this page.',
  'missing.title': {
    one: 'Waiting for another browser to open this page.',
    other: 'Waiting for {count} other browsers to open this page.',
  },
  'missing.majority': 'Until they return, some data cannot be read or changed.',
  'missing.merge':
    'Their data was being combined with yours. Until they return, some data cannot be used.',
  'missing.no-copy': 'Only they have some of the data. It cannot be read until they return.',
  'missing.offline':
    'Meanwhile, this page has only the data that is already stored in this browser.',
  'missing.willContinue': 'If the others do not return soon, this page continues without them.',
  'missing.damagedTitle': 'Some stored data is damaged.',
  'missing.damaged': 'It cannot be read or changed, because too few intact copies are left.',
  'missing.who': 'Details',
  /** `name` is English, such as "Teal Otter". `{id}` has the first characters of the peer's id. */
  'missing.unnamed': 'Unnamed browser ({name})',
  ...SPREAD_TEXTS,
  'missing.since': 'missing since {time}',
  'missing.unknownTime': 'an unknown time',
  'missing.brief':
    'Seen for less than a minute. That is often a private window, which never returns.',

  'copy.outdated': 'The data here may be outdated.',
  'copy.none': 'None of the data is here.',
  'copy.lacking': 'About {percent}% of the data is not here.',
  'copy.unknownAge': 'It is not known how old the data here is.',
  'copy.age': 'The data here is from {time}. Later changes may be missing.',

  'continue.risk':
    'If you continue without them, the changes of both sides are combined when you meet again. Where both changed the same thing, both values are kept and listed for a person to choose. Until then, shared objects are read-only and queued jobs wait, if this page has any.',
  'continue.button': 'Continue without them',
  'continue.busy': 'Continuing…',
  'continue.pausedTitle': 'Working on a separate copy.',
  'continue.paused':
    'When the missing browsers return, the changes of both sides are combined. Until then, shared objects are read-only and queued jobs wait, if this page has any.',
  'continue.forGoodTitle': 'If they will never return',
  'continue.forGoodRisk':
    'If you continue for good, everything works again at once, but without the data that only they have. If they return after all, their changes are still combined with yours. Where both sides changed the same thing, your side’s value stays, and theirs is listed. This cannot be undone.',
  'continue.forGoodButton': 'Continue for good',

  'vault.startingTitle': 'Keep this page open while the data is transferred',
  'vault.mendingTitle': 'Keep this page open while the data on the server is repaired',
  'vault.starting':
    'On a slow connection, that can take minutes. The page then continues automatically.',
  'vault.waitingTitle': 'Waiting for the data on the server',
  'vault.waiting':
    'It comes through another tab, which cannot be reached yet. This page keeps trying.',
  'vault.awayTitle': 'The server is not available, so this page keeps trying',
  'vault.away': 'Reading and saving may have to wait until it is back.',
  'vault.fullTitle': 'The storage on the server is full, so delete something to make room',
  'vault.full':
    'Nothing can be added until then. The operator of this site can also give it more space.',
  'vault.unusableTitle': 'The server has lost some or all of the data',
  'vault.rivalTitle': 'This link no longer works, so export your data and get a new link',
  'vault.rival':
    'The server has lost this link, and somebody has then changed or deleted the data there. This browser still has its copy, so do not clear its data. Export the copy. Then ask your group for its new link, or make a new one, and import the copy there.',
  'vault.mend': 'Repair it from this browser',
  'vault.choices': 'If you cannot wait',
  'vault.risk':
    'If you continue without the server, your changes are combined with those of others when it is back. Where both changed the same thing, both values are kept and listed for a person to choose. Until then, shared objects are read-only and queued jobs wait, if this page has any.',
  'vault.button': 'Continue without the server',
  'vault.paused':
    'When the missing data is back, your changes are combined with it. Until then, shared objects are read-only and queued jobs wait, if this page has any.',
  'vault.forGoodTitle': 'If the missing data will never be back',
  'vault.forGoodRisk':
    'If you continue for good, everything works again at once, with the data that this browser and the server still have. Each other person’s changes are added on that person’s next visit. This cannot be undone.',
  'rival.risk': 'You can open the copy to read and export it. Changes stay in this browser.',
  'rival.button': 'Open this browser’s copy',

  'conflicts.title': {
    one: '{count} item was changed in two places.',
    other: '{count} items were changed in two places.',
  },
  'conflicts.advice': 'Choose which version stays. Your choice applies to everyone.',
  'conflicts.compare': 'Compare the versions',
  'conflicts.name': '{key} in {place}',
  'conflicts.unnamed': 'An entry',
  /** Stands for `{key}` in the notes on two entries. */
  'conflicts.another': 'another entry',
  'conflicts.base': 'Before the changes',
  'conflicts.current': 'Current version',
  'conflicts.other': 'Other version',
  'conflicts.keep': 'Keep',
  'conflicts.keepAll': 'Keep all',
  'conflicts.useOther': 'Use the other',
  'conflicts.overlap': 'It overlaps {key}. Correct one of the two.',
  'conflicts.duplicate': 'It has the same unique value as {key}. Correct one of the two.',
  'conflicts.orphan': 'It refers to an entry that does not exist.',
  'conflicts.invalid': 'It is not valid.',
  'conflicts.deletedWith': 'Its entries in {places} were deleted with it, and do not come back.',
  'conflicts.field': '{field}: {value}',
  'conflicts.deleted': 'Deleted',
  'conflicts.notSet': 'Not set',
  'conflicts.empty': 'Empty',
  'conflicts.shortened': '{text} ({count} characters)',
  'conflicts.bytes': '{count} bytes: {bytes}',
} as const;
