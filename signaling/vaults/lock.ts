import { once } from 'node:events';
import { constants } from 'node:fs';
import { open } from 'node:fs/promises';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { codeOf, hashOf } from './files.ts';

/** With this flag of macOS and the BSDs, `open` takes an exclusive lock. */
const O_EXLOCK = 0x20;

/**
 * Keeps other servers off the folder with this real path, and returns the function that releases it. The kernel holds the
 * lock, so neither a killed server nor a copy of the folder leaves a stale one.
 */
export async function lockFolder(path: string): Promise<() => Promise<unknown>> {
  try {
    if (/darwin|bsd/.test(process.platform)) {
      const file = await open(
        join(path, 'lock'),
        constants.O_CREAT | constants.O_NONBLOCK | O_EXLOCK,
      );
      return () => file.close();
    }
    // Elsewhere Node has no file locks. The name of a pipe or of an abstract socket is exclusive too.
    const prefix = process.platform === 'win32' ? '\\\\.\\pipe\\' : '\0';
    const server = createServer(socket => socket.destroy());
    await once(server.listen(`${prefix}tabring-vaults-${hashOf(path)}`), 'listening');
    return () => new Promise(resolve => server.close(resolve));
  } catch (cause) {
    if (!['EADDRINUSE', 'EAGAIN'].includes(codeOf(cause))) throw cause;
    throw new Error('another signaling server uses this folder', { cause });
  }
}
