/* What React and Vue share. The code of views loads with the first use. Not part of the package's API. */

import { imported, type ViewError } from '../../kit/errors.ts';
import { retryLater } from '../../kit/retry-later.ts';
import type { Followed } from './follow-view.ts';
import type { ViewOptions } from './reader/view.ts';

export const UNOPENED: Followed = {
  view: null,
  status: 'connecting',
  publishedAtMs: null,
  isOutdated: false,
  error: null,
};

/** Like `followView`. It also keeps trying if the code cannot be loaded. */
export function bindView(options: ViewOptions, listener: (followed: Followed) => void): () => void {
  let isStopped = false;
  let stop = (): void => {};

  const attempt = (failureCount: number): void => {
    imported(import('./follow-view.ts')).then(
      ({ followView }) => {
        if (!isStopped) stop = followView(options, listener);
      },
      (error: unknown) => {
        if (isStopped) return;
        listener({ ...UNOPENED, status: 'offline', error: error as ViewError });
        stop = retryLater(failureCount, () => attempt(failureCount + 1));
      },
    );
  };
  attempt(0);

  return () => {
    isStopped = true;
    stop();
  };
}
