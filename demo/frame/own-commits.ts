import type { TransactionSource } from 'tabring/elements';

/** The library's own keys begin with a control character. */
const INTERNAL_PREFIX = '\0';

/** Leaves out the library's own commits, such as those of a merge. Their keys tell a visitor nothing. */
export function ownCommits(source: TransactionSource): TransactionSource {
  return {
    on: (type, listener) =>
      source.on(type, event => {
        if (!event.commit.items.some(({ key }) => key.startsWith(INTERNAL_PREFIX))) listener(event);
      }),
    snapshot: () => source.snapshot(),
    ...(source.nameOf && { nameOf: source.nameOf.bind(source) }),
  };
}
