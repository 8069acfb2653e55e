import { readFileSync } from 'node:fs';
import { runInThisContext } from 'node:vm';
import { gunzipSync } from 'node:zlib';
import type * as today from '../../../src/services/queues/index.ts';

/** The queues of release 849a641. */
export function releasedQueues(): typeof today {
  const packed = readFileSync(new URL('../../system/releases/849a641.js.gz', import.meta.url));
  const script = `(() => { ${gunzipSync(packed).toString()}; return released; })()`;
  const released = runInThisContext(script) as { queues: typeof today; TabringError: object };
  // They run on today's ring here, whose errors they must recognize.
  const value = (error?: Error): boolean => error?.name === 'TabringError';
  Object.defineProperty(released.TabringError, Symbol.hasInstance, { value });
  return released.queues;
}
