import { readFileSync } from 'node:fs';
import type { TabBrowser } from '../harness.ts';

/** The ids of the browser's renderer processes. */
export async function renderersOf(browser: TabBrowser): Promise<number[]> {
  const session = await browser.context.browser()!.newBrowserCDPSession();
  const { processInfo } = await session.send('SystemInfo.getProcessInfo');
  return processInfo.flatMap(({ type, id }) => (type === 'renderer' ? id : []));
}

/** Returns a function that tells by how many MB one of the processes has grown at most. Only Linux has the figure. */
export function watchGrowth(pids: readonly number[]): () => number {
  const growths = pids.map(pid => ({ pid, startBytes: memoryOf(pid), bytes: 0 }));
  const timer = setInterval(() => {
    for (const one of growths) one.bytes = Math.max(one.bytes, memoryOf(one.pid) - one.startBytes);
  }, 100).unref();
  return () => {
    clearInterval(timer);
    return Math.round(Math.max(...growths.map(one => one.bytes)) / 1e6);
  };
}

/** The resident memory of a process, without the files that it maps. 0 if it has ended. */
function memoryOf(pid: number): number {
  try {
    const sizes = readFileSync(`/proc/${pid}/status`, 'utf8').matchAll(
      /^Rss(?:Anon|Shmem):\s+(\d+)/gm,
    );
    return [...sizes].reduce((sum, [, kibibytes]) => sum + 1_024 * Number(kibibytes), 0);
  } catch {
    return 0;
  }
}
