import type { TransactionSource } from 'tabring/elements';

/** The library's own keys begin with a control character. */
const INTERNAL_PREFIX = '\0';

export function isInternalKey(key: string): boolean {
  return key.startsWith(INTERNAL_PREFIX);
}

/** Leaves out the library's own commits, such as those of a merge, and those with a key that begins with `hiddenPrefix`. They tell a visitor nothing. */
export function ownCommits(
  source: TransactionSource,
  hiddenPrefix = INTERNAL_PREFIX,
): TransactionSource {
  const isHidden = (key: string): boolean => key.startsWith(hiddenPrefix) || isInternalKey(key);
  return {
    on: (type, listener) =>
      source.on(type, event => {
        if (!event.commit.items.some(({ key }) => isHidden(key))) listener(event);
      }),
    snapshot: () => source.snapshot(),
    ...(source.nameOf && { nameOf: source.nameOf.bind(source) }),
  };
}
