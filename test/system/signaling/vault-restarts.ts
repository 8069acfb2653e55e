import type { StoredLog } from '../../../src/runtime/vault/server/stored-log.ts';

/** The calls that a tab without a term causes. They must work on a log that nobody has opened. */
const OF_VISITORS = new Set(['follow', 'putBlob', 'getBlob', 'listBlobs', 'delete', 'open']);

type Calls = Record<string, (...call: unknown[]) => Promise<unknown>>;

/**
 * A log whose server restarts before each call. A runner then opens the log again, and a visitor does not. Calls that
 * overlap share a server, and so do those about one staged generation, which a restart would remove.
 */
export async function restarting(start: () => Promise<StoredLog>): Promise<StoredLog> {
  let log = await start();
  /** The log of the last runner, who remembers its numbers. */
  let runner = log;
  let started: Promise<unknown> = Promise.resolve();
  let opened: Promise<unknown> | null = null;
  let [callCount, isStaging] = [0, false];

  const step = async (isVisitor: boolean, call: () => Promise<unknown>): Promise<unknown> => {
    if (callCount++ === 0 && !isStaging) {
      [started, opened] = [start().then(next => (log = next)), null];
    }
    try {
      await started;
      if (!isVisitor) await (opened ??= (runner = log).open(1));
      return await call();
    } finally {
      callCount -= 1;
    }
  };
  const files = new Proxy(log.files, {
    get:
      (_, name: string) =>
      (...call: unknown[]) =>
        step(true, () => (log.files as unknown as Calls)[name]!(...call)),
  });
  return new Proxy(log, {
    get(_, name: keyof StoredLog) {
      if (name === 'files') return files;
      if (name === 'first' || name === 'last') return runner[name];
      if (name === 'refusalOf') return (token: Uint8Array) => log.refusalOf(token);
      if (typeof log[name] !== 'function') return log[name];
      return (...call: unknown[]) =>
        step(OF_VISITORS.has(name), async () => {
          const result = await (log as unknown as Calls)[name]!(...call);
          if (name === 'open') runner = log;
          if (['stage', 'commit', 'abandon', 'delete'].includes(name)) isStaging = name === 'stage';
          return result;
        });
    },
  });
}
