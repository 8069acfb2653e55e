import * as Y from 'yjs';
import { ProblemEvent, TabringError } from '../../kit/errors.ts';
import { trackWrite, writesOf } from '../../kit/writes.ts';
import { CollectionError, OutboxError } from '../../services/collections/index.ts';
import { revise } from '../../services/collections/remote/text-side.ts';
import { TextReviser } from './rejections.ts';
import type { DocumentRow } from './rows.ts';
import type { Space } from './space.ts';

/**
 * Why a provider cannot go on.
 * - `deleted`: its document is deleted.
 * - `restored`: a restore has taken back content of its document. Open it again with a new `Y.Doc`.
 * - `left`: the ring or the client has ended.
 */
export type EndReason = 'deleted' | 'restored' | 'left';

/** The last batches of a provider build on rows that the copy has lost already. If they are rejected, then with its document. */
export function keepEnded(
  space: Space,
  name: string,
  doc: Y.Doc,
  saved: Promise<void>,
): Promise<void> {
  const ended = { name, state: Y.encodeStateAsUpdate(doc) };
  return trackWrite(space.store, async () => {
    await saved;
    await revise<DocumentRow>(space.store, space.rows.name, (inserts, revision) =>
      new TextReviser(space).review(inserts, revision, ended),
    );
  });
}

/** Tells a program that does not listen. The end of a ring that the program has closed itself is no news. */
export function reportEnd({ store, environment }: Space, name: string, reason: EndReason): void {
  const text = (why: string): string =>
    `${why}, so later edits of ${name} are not saved: listen to the provider's event ended`;
  const cause = {
    deleted: () => new CollectionError('not-found', text('the document is deleted')),
    restored: () => new OutboxError('restored', text('the network was restored from a backup')),
    left: () => new CollectionError('aborted', text('the ring has ended')),
  }[reason]();
  if (!(store instanceof EventTarget)) {
    if (reason !== 'left') environment.reportError(cause); // A client has no `problem`.
  } else if (reason !== 'left' || !writesOf(store)?.isClosed) {
    // Not `reportError`, which would be an uncaught error in programs that used to run without one.
    store.dispatchEvent(
      new ProblemEvent(new TabringError('background-failed', cause.message, { cause })),
    );
  }
}
