import type { CommitTrace } from 'tabring';
import type { TransactionSource } from 'tabring/elements';

/** The commits of `source`, after one that may be of another peer. A peer's own events have only its own commits. */
export function beginningWith(first: CommitTrace, source: TransactionSource): TransactionSource {
  return {
    on(type, listener) {
      listener({ commit: first });
      return source.on(type, listener);
    },
    snapshot: () => source.snapshot(),
  };
}
