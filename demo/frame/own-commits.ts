import type { TransactionSource } from 'tabring/elements';

/** The library's own keys begin with a control character. */
const INTERNAL_PREFIX = '\0';

/** Leaves out the library's own commits, such as those of a merge, and those of `hiddenKey`. They tell a visitor nothing. */
export function ownCommits(source: TransactionSource, hiddenKey?: string): TransactionSource {
  const isHidden = (key: string): boolean => key === hiddenKey || key.startsWith(INTERNAL_PREFIX);
  return {
    on: (type, listener) =>
      source.on(type, event => {
        if (!event.commit.items.some(({ key }) => isHidden(key))) listener(event);
      }),
    snapshot: () => source.snapshot(),
    ...(source.nameOf && { nameOf: source.nameOf.bind(source) }),
  };
}
