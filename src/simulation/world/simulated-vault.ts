import { DATA_BYTES_MAX, READ_BYTES } from '../../runtime/vault/frames.ts';
import { VaultServer, type StoredLog } from '../../runtime/vault/vault-server.ts';

/** The log on the disk of the simulated server. A test may change its fields, as an operator or a faulty disk would. */
export class SimulatedLog implements StoredLog {
  noRoom: string | null = null;
  dataBytesMax: number = DATA_BYTES_MAX;
  first = 1;
  records: Uint8Array[] = [];
  isEnded = false;
  /** The number of logs that were set aside. */
  replacedCount = 0;
  #unsyncedCount = 0;

  get exists(): boolean {
    return this.records.length > 0;
  }

  get isInUse(): boolean {
    return this.exists && !this.isEnded;
  }

  get last(): number {
    return this.exists ? this.first + this.records.length - 1 : 0;
  }

  async open(): Promise<void> {}

  async read(from: number): Promise<Uint8Array[]> {
    const start = from - this.first;
    let end = start;
    for (let bytes = 0; end < this.records.length && bytes < READ_BYTES; end++) {
      bytes += this.records[end]?.length ?? 0;
    }
    return this.records.slice(start, end);
  }

  async append(record: Uint8Array, { isDurable }: { readonly isDurable: boolean }): Promise<void> {
    this.records.push(record);
    this.#unsyncedCount = isDurable ? 0 : this.#unsyncedCount + 1;
  }

  async trim(first: number): Promise<void> {
    this.records.splice(0, first - this.first);
    this.first = first;
  }

  async replace(record: Uint8Array, { isEnd }: { readonly isEnd: boolean }): Promise<void> {
    if (this.exists && !isEnd) this.replacedCount += 1;
    [this.first, this.records, this.isEnded, this.#unsyncedCount] = [1, [record], isEnd, 0];
  }

  /** Drops the records that a loss of power would. */
  crash(): void {
    this.records.splice(this.records.length - this.#unsyncedCount);
    this.#unsyncedCount = 0;
  }
}

/** The vault of the simulated signaling server. It runs the real server's code on a log in memory. */
export class SimulatedVault {
  readonly log: SimulatedLog = new SimulatedLog();
  /** The ids of the tabs whose frames to and from the vault are lost. A partition does not affect these frames. */
  readonly cutOff: Set<string> = new Set();
  /** The bytes that tabs have received. */
  sentBytes = 0;
  readonly #now: () => number;
  #server: VaultServer;

  constructor(now: () => number) {
    this.#now = now;
    this.#server = new VaultServer(this.log, now);
  }

  /** The state in the server's memory. A restart replaces it. */
  get server(): VaultServer {
    return this.#server;
  }

  restart(): void {
    this.log.crash();
    this.#server = new VaultServer(this.log, this.#now);
  }
}
