import { codeOf } from '../../../../kit/errors.ts';
import { offlineFiles } from '../../../../kit/offline-files.ts';
import { filesOf } from '../../../files/attachments/service-side.ts';
import { invalid } from '../../model/errors.ts';
import type { FileCall } from '../../support/attachments.ts';
import type { RowContext } from '../../support/backend.ts';
import { reportLasting } from '../../support/environment.ts';
import { readAttachment } from '../../support/file-reads.ts';
import { isRing, leftSignal } from '../../support/store.ts';

/** Makes this browser one of those that keep and serve files. */
export function keepFiles({ store, environment }: RowContext): void {
  if (!isRing(store) || leftSignal(store)?.aborted) return;
  filesOf(store).catch((error: unknown) => {
    if (codeOf(error) !== 'closed') reportLasting(environment, error);
  });
}

export function readFile(context: RowContext, call: FileCall): Promise<Blob> {
  const { store } = context;
  if (!isRing(store)) throw invalid('attachments need a ring or a client');
  return readAttachment(context, call, async ({ id }, range) => {
    const saved = await offlineFiles.get(store)?.();
    return (await saved?.read(id, range)) ?? (await filesOf(store)).blob(id, range);
  });
}
