import type { Tabring } from '../../../src/index.ts';
import type { StorePartition } from '../../../src/services/collections/support/store.ts';

/** Delays the reports of each run by another time, as its own owner would. To catch up ends the delay. */
export function delayReports(ring: Tabring): void {
  const partitionOf = ring.partition.bind(ring);
  let count = 0;
  ring.partition = ((name: string) => {
    const partition: StorePartition = partitionOf(name);
    const observe = partition.observe.bind(partition);
    partition.observe = (range, observer) => {
      const [held, delayMs] = [[] as (() => void)[], 150 * (count++ % 4)];
      const stop = observe(range, (...report) => {
        const tell = (): void => observer(...report);
        held.push(tell);
        ring.environment.after(delayMs, () =>
          held.splice(0, held.indexOf(tell) + 1).forEach(each => each()),
        );
      });
      const catchUp = async (): Promise<boolean> => {
        const result = await stop.catchUp!();
        for (const tell of held.splice(0)) tell();
        return result;
      };
      return Object.assign(() => stop(), { catchUp });
    };
    return partition;
  }) as typeof ring.partition;
}
