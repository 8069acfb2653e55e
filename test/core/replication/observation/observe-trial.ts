import type { PeerResult } from '../../../../src/core/peer/contract.ts';
import type { ObservedAfter } from '../../../../src/core/replication/observation/observe-contract.ts';
import { compareVersions, type Version } from '../../../../src/core/replication/content/version.ts';
import type { View } from '../../../../src/core/replication/views/view.ts';
import type { Simulation, SimulatedPeer } from '../../../../src/simulation/index.ts';
import { hasLocked } from '../../../../src/simulation/checkers/replica-watch.ts';

type Told = {
  readonly version: Version;
  readonly value: string | null;
  readonly isGap: boolean;
  readonly atMs: number;
};

/** One run of observing: what was told since the observation began, in order. */
type Log = {
  readonly host: SimulatedPeer;
  readonly key: string;
  readonly observation: number;
  readonly after: ObservedAfter | null;
  readonly told: Told[];
  /** The peer crashed, or the observer stopped it. */
  isOver: boolean;
};

type Write = {
  readonly key: string;
  readonly value: string | null;
  readonly invokedMs: number;
  /** Infinity for one that was never confirmed. */
  confirmedMs: number;
  version: Version | null;
};

/**
 * Writers and observers in a simulation, and what must hold between them. The truth is taken from the
 * writers, and from the cells themselves: whatever a cell has durably while it is active in an epoch.
 */
export class ObserveTrial {
  readonly logs: Log[] = [];
  readonly writes: Write[] = [];
  readonly faults: string[] = [];
  readonly #sim: Simulation;
  readonly #degree: number;
  /** Cells that had a version, by key, version and epoch. */
  readonly #cells = new Map<string, { version: Version; key: string; replicas: Set<number> }>();
  /** The highest version that each cell had, by key and epoch, and then by replica. */
  readonly #highest = new Map<
    string,
    { key: string; view: View; byReplica: Map<number, Version> }
  >();
  readonly #keys: readonly string[];
  #nextObservation = 1;
  #nextValue = 1;

  constructor(sim: Simulation, degree: number, keys: readonly string[]) {
    this.#sim = sim;
    this.#degree = degree;
    this.#keys = keys;
    sim.onEvent.push((host, event) => {
      switch (event.type) {
        case 'observe.changed': {
          const log = this.logs.find(
            log => log.host === host && !log.isOver && log.observation === event.observation,
          );
          if (!log) {
            this.faults.push(`${host.id} was told of ${event.key} after it had stopped`);
            return;
          }
          return this.#onTold(log, {
            version: event.version,
            value: event.value && new TextDecoder().decode(event.value),
            isGap: event.isGap,
            atMs: sim.nowMs,
          });
        }
        case 'replica.applied':
          return this.#onKept(
            host,
            event.items.map(({ key }) => key),
          );
        case 'replica.slotsChanged':
          return this.#onKept(host, this.#keys);
        default:
          return;
      }
    });
    sim.onDown.push(host => {
      for (const log of this.logs) if (log.host === host) log.isOver = true;
    });
  }

  observe(host: SimulatedPeer, key: string, after: ObservedAfter | null = null): Log {
    const observation = this.#nextObservation++;
    const log: Log = { host, key, observation, after, told: [], isOver: false };
    this.logs.push(log);
    const op = { type: 'observe', observation, key, after } as const;
    this.#sim.call(host, op, result => {
      if (result.type !== 'observing' || !result.isAccepted) {
        this.faults.push(`${host.id} does not observe: ${result.type}`);
      }
    });
    return log;
  }

  stop(log: Log): void {
    log.isOver = true;
    this.#sim.call(log.host, { type: 'observeEnd', observation: log.observation }, () => {});
  }

  /** Goes on where a former run of the peer had come, as the API does. */
  resume(log: Log): Log {
    const last = log.told.at(-1);
    const after = last
      ? { version: last.version, hasValue: last.value !== null }
      : (log.after ?? { version: null, hasValue: false });
    return this.observe(log.host, log.key, after);
  }

  /** The peer starts with its store, and goes on observing what it did. */
  comeBack(host: SimulatedPeer): void {
    this.#sim.restart(host);
    const last = new Map(this.logs.filter(log => log.host === host).map(log => [log.key, log]));
    const resume = (): void => {
      if (!host.peer) return; // Down again.
      if (!host.peer.keeper) return this.#sim.after(100, resume);
      for (const log of last.values()) this.resume(log);
    };
    resume();
  }

  write(host: SimulatedPeer, key: string, isDeletion = false, padding = 0): void {
    const number = this.#nextValue++;
    const value = isDeletion ? null : `${number}`.padEnd(padding, '.');
    const write: Write = {
      key,
      value,
      invokedMs: this.#sim.nowMs,
      confirmedMs: Infinity,
      version: null,
    };
    const bytes = value === null ? null : new TextEncoder().encode(value);
    this.writes.push(write);
    this.#sim.call(
      host,
      { type: 'put', key, value: bytes },
      (result: PeerResult) => {
        if (result.type !== 'written') return;
        write.confirmedMs = this.#sim.nowMs;
        write.version = result.version;
      },
      4_000,
    );
  }

  /** What is told is what whoever reads later finds, or something older. */
  read(host: SimulatedPeer, key: string): void {
    const told = this.logs.filter(log => log.key === key).flatMap(log => log.told.at(-1) ?? []);
    this.#sim.call(
      host,
      { type: 'get', key, isLocal: false },
      result => {
        if (result.type !== 'value') return;
        for (const { version } of told) {
          if (result.version === null || compareVersions(result.version, version) >= 0) continue;
          this.faults.push(
            `${text(version)} of ${key} was told, and a later read found ${text(result.version)}`,
          );
        }
      },
      4_000,
    );
  }

  /** Everything that is wrong, now that all is quiet. */
  check(): string[] {
    for (const log of this.logs) this.#checkLog(log);
    return this.faults;
  }

  /** Observers that go on have all come to the last version. */
  checkEnd(): string[] {
    const faults: string[] = [];
    for (const key of this.#keys) {
      const result = this.#sim.await(this.#sim.members[0]!, { type: 'get', key, isLocal: false });
      if (result.type !== 'value') {
        faults.push(`${key} cannot be read at the end`);
        continue;
      }
      for (const { host, isOver, told, key: own, after } of this.logs) {
        if (own !== key || isOver) continue;
        const last = told.at(-1)?.version ?? after?.version ?? null;
        const isDeleted = result.version === null && (told.at(-1)?.value ?? null) === null;
        if (isDeleted || compareVersions(last, result.version) === 0) continue;
        faults.push(
          `${host.id} was last told ${text(last)} of ${key}, which is ${text(result.version)}`,
        );
      }
    }
    return faults;
  }

  get toldCount(): number {
    return this.logs.reduce((count, { told }) => count + told.length, 0);
  }

  get gapCount(): number {
    return this.logs.reduce(
      (count, { told }) => count + told.filter(({ isGap }) => isGap).length,
      0,
    );
  }

  /** Gaps in which nothing was missed that is known to have been committed. */
  get emptyGapCount(): number {
    let count = 0;
    for (const { key, told, after } of this.logs) {
      let last = after?.version ?? null;
      for (const next of told) {
        if (next.isGap && this.#missing(key, last, next, Infinity).length === 0) count += 1;
        last = next.version;
      }
    }
    return count;
  }

  #onTold(log: Log, told: Told): void {
    const last = log.told.at(-1)?.version ?? log.after?.version ?? null;
    if (compareVersions(told.version, last) <= 0) {
      this.faults.push(
        `${log.host.id} was told ${text(told.version)} of ${log.key} after ${text(last)}`,
      );
    }
    if (!this.#isCommitted(log.key, told.version)) {
      this.faults.push(
        `${log.host.id} was told ${text(told.version)} of ${log.key} before it was committed`,
      );
    }
    log.told.push(told);
  }

  /**
   * Whether a majority of some epoch has had the version, or a newer one, be it not on disk as yet, or in a
   * cell that is frozen by now; or still has it with the lock of the transaction. Without any of these it
   * can be lost.
   */
  #isCommitted(key: string, version: Version): boolean {
    const majority = Math.floor(this.#degree / 2) + 1;
    const epochs = [...this.#highest.values()].filter(of => of.key === key);
    // Of a key's first version no cell may have anything on disk.
    for (const { peer } of this.#sim.livePeers) {
      const view = peer?.keeper?.slot(peer.keeper.placement.slotOf(key))?.view;
      if (view) epochs.push({ key, view, byReplica: new Map() });
    }
    for (const { view, byReplica } of epochs) {
      const having = view.owners.filter((owner, replica) => {
        const isKept = compareVersions(byReplica.get(replica) ?? null, version) >= 0;
        const host = this.#sim.hosts.get(owner);
        if (isKept || !host) return isKept;
        const present = host.peer?.keeper?.items.version(key) ?? null;
        return compareVersions(present, version) >= 0 || hasLocked(host, key, version);
      });
      if (having.length >= majority) return true;
    }
    return false;
  }

  #onKept(host: SimulatedPeer, keys: readonly string[]): void {
    const keeper = host.peer?.keeper;
    if (!keeper) return;
    for (const key of keys) {
      if (!this.#keys.includes(key)) continue;
      const slot = keeper.slot(keeper.placement.slotOf(key));
      const version = keeper.items.version(key);
      if (!slot || !version) continue;
      const active = [...slot.cells]
        .filter(([, state]) => state === 'active')
        .map(([replica]) => replica);
      if (active.length === 0) continue;
      const { view } = slot;
      const { lineage, epoch } = view;
      const name = `${key} ${text(version)} ${lineage.id} ${epoch}`;
      this.#sim.whenDurable(host, () => {
        const known = this.#cells.get(name) ?? { version, key, replicas: new Set<number>() };
        this.#cells.set(name, known);
        const epochName = `${key} ${lineage.id} ${epoch}`;
        const ofEpoch = this.#highest.get(epochName) ?? {
          key,
          view,
          byReplica: new Map<number, Version>(),
        };
        this.#highest.set(epochName, ofEpoch);
        for (const replica of active) {
          known.replicas.add(replica);
          const highest = ofEpoch.byReplica.get(replica) ?? null;
          if (compareVersions(version, highest) > 0) ofEpoch.byReplica.set(replica, version);
        }
      });
    }
  }

  #checkLog({ host, key, told, after }: Log): void {
    let last = after?.version ?? null;
    const written = this.writes.filter(write => write.key === key);
    for (const [i, next] of told.entries()) {
      const own = written.find(({ version }) => compareVersions(version, next.version) === 0);
      const source = own ?? written.find(({ value }) => value === next.value && value !== null);
      const name = `${host.id} ${key} ${text(next.version)}`;
      if (own && own.value !== next.value) {
        this.faults.push(`${name}: ${next.value} was not written as this`);
      }
      if (!source && next.value !== null) {
        this.faults.push(`${name}: ${next.value} was never written`);
      }
      const isFirst = i === 0 && !after;
      if (!isFirst && !next.isGap) {
        for (const what of this.#missing(key, last, next, source?.invokedMs ?? 0)) {
          this.faults.push(`${name}: not told ${what}`);
        }
      }
      last = next.version;
    }
  }

  /** What was certainly committed between two versions that were told one after the other. */
  #missing(key: string, last: Version | null, next: Told, invokedMs: number): string[] {
    const missing: string[] = [];
    const isBetween = (version: Version | null) =>
      version !== null &&
      compareVersions(last, version) < 0 &&
      compareVersions(version, next.version) < 0;
    for (const { key: own, version, confirmedMs } of this.writes) {
      if (own !== key || !isBetween(version) || confirmedMs >= invokedMs) continue;
      missing.push(`${text(version)}, which was confirmed before`);
    }
    const majority = Math.floor(this.#degree / 2) + 1;
    for (const { key: own, version, replicas } of this.#cells.values()) {
      if (own !== key || replicas.size < majority || !isBetween(version)) continue;
      missing.push(`${text(version)}, which a majority had`);
    }
    return missing;
  }
}

function text(version: Version | null): string {
  return version ? `${version.counter}.${version.writer}.${version.incarnation}` : 'nothing';
}
