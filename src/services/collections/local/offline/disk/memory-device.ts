import { hasSimulatedPageEnded, simulatedBrowsers } from '../../../../../kit/simulated-storage.ts';
import { SerialQueue } from '../../../../../kit/serial-queue.ts';
import type { Device, DiskTransaction } from './device.ts';

/** Records in memory. A transaction that throws writes nothing. */
export class MemoryRecords {
  readonly records: Map<string, unknown>;
  readonly #turns = new SerialQueue();

  constructor(records: Iterable<readonly [string, unknown]> = []) {
    this.records = new Map(records);
  }

  transact<T>(work: (tx: DiskTransaction) => Promise<T>): Promise<T> {
    return this.#turns.take(async () => {
      const { records } = this;
      const writes = new Map<string, unknown>();
      const read = (key: string): unknown => (writes.has(key) ? writes : records).get(key);
      const keys = (from: string, to: string): string[] => {
        const found = [...records.keys(), ...writes.keys()].filter(key => key >= from && key < to);
        return [...new Set(found)].filter(key => read(key) !== undefined).sort();
      };
      const result = await work({
        get: async key => structuredClone(read(key)),
        list: async (from, to) => keys(from, to).map(key => structuredClone(read(key))),
        keys: async (from, to) => keys(from, to),
        put: (key, value) => void writes.set(key, structuredClone(value)),
        delete: key => void writes.set(key, undefined),
      });
      for (const [key, value] of writes) {
        if (value === undefined) records.delete(key);
        else records.set(key, value);
      }
      return result;
    });
  }
}

/** The device of a simulated tab, or of one that stores nothing on disk and so shares nothing with other tabs. */
export function memoryDevice(ring: object, environment: object): Device {
  const browser = simulatedBrowsers.get(ring);
  const kept = browser?.records(() => new MemoryRecords());
  return { ...recordsDevice(kept, environment), ...browser };
}

/** `kept`: the records on a simulated disk, if there is one. */
export function recordsDevice(kept: MemoryRecords | undefined, environment: object = {}): Device {
  const records = kept ?? new MemoryRecords();
  return {
    isDurable: kept !== undefined,
    transact: (_mode, work) =>
      hasSimulatedPageEnded(environment) ? new Promise(() => {}) : records.transact(work),
    exclusively: work => work(),
    announce: () => {},
    listen: () => {},
    close: () => {},
  };
}
