import { unlessAborted } from '../../runtime/wait.ts';

/** The rings of this page that are closing or leaving, and still have their stores, with their networks. */
const closings = new Map<Promise<unknown>, string>();

export function noteClosing(network: string, closed: Promise<void>): void {
  const settled: Promise<unknown> = Promise.allSettled([closed]).then(() =>
    closings.delete(settled),
  );
  closings.set(settled, network);
}

/** Waits until these rings have released their stores: a page that joins earlier would get a new, empty one. */
export async function afterClosings(network: string, signal: AbortSignal): Promise<void> {
  const awaited = [...closings].filter(([, its]) => its === network).map(([settled]) => settled);
  await unlessAborted(Promise.all(awaited), signal).catch(() => {}); // `join` reports its own signal.
}
