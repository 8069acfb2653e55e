import type { Late, LateCode } from '../kernel/late.ts';
import type { PeerId } from '../kernel/machine.ts';
import type { RingState } from '../ring/ring-state.ts';
import { Backoff } from './backoff.ts';
import { ContentServer } from './content/content-server.ts';
import { Copier } from './content/copier.ts';
import { CopyServer } from './content/copy-server.ts';
import { HolderReads } from './content/holder-reads.ts';
import type { ItemTable } from './content/item-table.ts';
import { LargeValues } from './content/large-values.ts';
import { PartitionReader } from './content/partition-reader.ts';
import { Quorums } from './content/quorum.ts';
import { ManyReader, ReadPost } from './content/read-post.ts';
import { RegisterClient } from './content/register-client.ts';
import { StoredItems } from './content/stored-items.ts';
import { TentativeReads } from './content/tentative-reads.ts';
import { Absences } from './lineage/absences.ts';
import { Acquaintances } from './lineage/acquaintances.ts';
import type { Gatherer } from './lineage/gatherer.ts';
import { LineageNotes } from './lineage/lineage-notes.ts';
import { MergeReports } from './lineage/merge-reports.ts';
import { RollCall } from './lineage/roll-call.ts';
import { ObserveClient } from './observation/observe-client.ts';
import { CrowdCatchUps } from './observation/crowd-catch-ups.ts';
import { CrowdChecker } from './observation/crowd-checker.ts';
import { OBSERVE_CONFIG } from './observation/observe-contract.ts';
import { ObserveServer } from './observation/observe-server.ts';
import { Ownership } from './ownership.ts';
import type {
  OnLineageConflict,
  PlacementPorts,
  ReplicaConfig,
  ReplicaOut,
  ReplicaRouter,
  Whereabouts,
} from './replica-contract.ts';
import type { ReplicaServers } from './replica-handlers.ts';
import type { KeeperPorts, ReplicaParts } from './replica-parts.ts';
import type { ReplicaRecords } from './replica-records.ts';
import type { ReplicaUpkeep } from './replica-upkeep.ts';
import type { RestoredReplicas } from './restored-replicas.ts';
import { Fences } from './snapshot/fences.ts';
import { Confirmations } from './views/confirmations.ts';
import { LastCopies } from './views/last-copies.ts';
import { VaultRuns } from './content/vault-runs.ts';
import { LastWords } from './views/last-words.ts';
import type { Placement } from './views/placement.ts';
import { ViewFinder } from './views/view-finder.ts';
import { ViewServer } from './views/view-server.ts';
import type { WitnessPorts } from './views/witness-message.ts';

/** What the replicas need of the layers below them. */
export type ReplicaContext = {
  readonly ring: RingState;
  readonly router: ReplicaRouter;
  readonly whereabouts: Whereabouts;
  /** Missing where the ring alone places the cells, as in the explorers. */
  readonly placing?: PlacementPorts;
  /** Missing for a keeper without links. */
  readonly witnessing?: WitnessPorts;
  readonly upkeep: LateCode<{ readonly ReplicaUpkeep: typeof ReplicaUpkeep }>;
};

type Setup = ReplicaContext & {
  readonly ports: KeeperPorts;
  readonly config: ReplicaConfig;
  readonly onLineageConflict: OnLineageConflict | null;
};

/**
 * Creates the modules of replication for one run of a peer, and connects them. It makes no decisions: `ReplicaKeeper`
 * extends it, and passes the peer's events to the modules. Other layers call the modules directly, such as `register`
 * for a read.
 *
 * The modules need each other in circles. For example, `Copier` stores items through `StoredItems`, which tells
 * `Copier` when it has emptied a slot. So all of them get one shared object, `parts`. It has the tables, and callbacks
 * that reach the modules which are created after it. A module must not use these callbacks in its constructor.
 */
export class ReplicaModules {
  /** What the modules share. Transactions use it, too. */
  readonly parts: ReplicaParts;
  readonly placement: Placement;
  readonly items: ItemTable;
  /** Changes `items` and the store together. */
  readonly storedItems: StoredItems;

  /** Finds the views of slots that this peer does not know. */
  readonly finder: ViewFinder;
  /** Moves cells to and from this peer. */
  readonly ownership: Ownership;
  /** Keeps the items of former cells while they could otherwise be lost. Null in the explorers. */
  readonly lastCopies: LastCopies | null;

  /** Sends requests to owners, and combines reads that start together. */
  readonly readPost: ReadPost;
  /** Asks the owners of a slot until enough have answered in one epoch. */
  readonly quorums: Quorums;
  /** Reads keys from majorities. */
  readonly register: RegisterClient;
  /** Reads ranges and sets from majorities. */
  readonly partitions: PartitionReader;
  /** Reads the copy of the peer that holds the cells of this browser. */
  readonly holderReads: HolderReads;
  /** Answers a transaction's reads from this browser. The transaction confirms them later. */
  readonly tentativeReads: TentativeReads;

  /** Observes keys and ranges for this peer. */
  readonly observing: ObserveClient;
  /** Reports changes of the items kept here to their observers. */
  readonly observed: ObserveServer;

  /** Finds out which owners of some slots answer. */
  readonly rollCall: RollCall;
  /** Knows which slots are blocked, and which peers are missing there. */
  readonly absences: Absences;
  /** Reports merges of other networks into this one. */
  readonly reports: MergeReports;
  /** The modules that no read, vote or change of view needs. Their code may load after the peer has started. */
  readonly upkeep: Late<ReplicaUpkeep>;
  /** Collects the data for a continuation, once the code of `upkeep` has loaded. */
  readonly gatherer: Pick<Gatherer, 'start'> = {
    start: (...request) => this.upkeep.run(({ gatherer }) => gatherer.start(...request)),
  };

  /** The modules that answer requests of other peers. */
  protected readonly servers: ReplicaServers;
  readonly #copier: Copier;

  constructor(setup: Setup, records: ReplicaRecords, restored: RestoredReplicas) {
    const { router, whereabouts, placing, witnessing, ports } = setup;
    const roster = placing?.roster ?? null;

    this.items = restored.items;
    this.placement = restored.items.placement;
    const isAbsent = (peer: PeerId): boolean => this.parts.backoff.isAbsent(peer);
    this.readPost = new ReadPost(router, this.placement, whereabouts, isAbsent);
    const parts = this.#createParts(setup, records, restored);
    this.parts = parts;

    // The owners of cells.
    const copier = new Copier(parts);
    const copies = new CopyServer(parts);
    const finder = new ViewFinder(parts);
    this.#copier = copier;
    this.finder = finder;
    this.ownership = new Ownership(parts, ports, {
      copier,
      copies,
      finder,
      placing,
      witnessing,
      confirmations: records.confirmations ?? null,
    });
    const awaitsStandby = (): boolean => this.standby?.isAwaited ?? false;
    this.lastCopies = roster ? new LastCopies(parts.slots, roster, awaitsStandby) : null;

    // Reads.
    this.quorums = new Quorums(parts, finder);
    this.register = new RegisterClient(parts, this.quorums);
    this.partitions = new PartitionReader(parts, this.quorums, this.register, this.readPost);
    this.holderReads = new HolderReads(parts, this.register, this.partitions, () => this.upkeep);
    const hasHolderStandby = (): boolean => {
      const holder = parts.holder();
      return holder !== null && roster?.cardOf(holder)?.traits.hasStandby === true;
    };
    this.tentativeReads = new TentativeReads(parts, {
      holder: this.holderReads,
      hasHolderStandby,
      reports: () => this.observing,
    });

    // Missing peers, merges and background work.
    this.reports = new MergeReports(router, roster);
    this.rollCall = new RollCall(parts, finder);
    this.absences = new Absences(parts, ports, {
      rollCall: this.rollCall,
      known: new Acquaintances(records.acquaintances ?? null),
      half: this.ownership.half,
    });
    this.upkeep = this.#createUpkeep(setup, records, restored);

    // Changes of items, and their observers.
    const observeConfig = { ...OBSERVE_CONFIG, ...setup.config.crowds };
    this.observed = new ObserveServer(parts, observeConfig);
    this.observing = new ObserveClient(parts, observeConfig, {
      register: this.register,
      partitions: this.partitions,
      post: this.readPost,
      finder,
      server: this.observed,
      isConnected: () => ports.isConnected(),
    });
    this.storedItems = new StoredItems(parts, copier, this.observed, records.damagedKeys);

    this.servers = this.#createServers(setup, copies);
  }

  /** Keeps a copy of the data that never votes. Null until its code has loaded, and in the explorers. */
  get standby(): ReplicaUpkeep['standby'] {
    return this.upkeep.value?.standby ?? null;
  }

  #createParts(
    { ring, router, placing, ports, config }: Setup,
    records: ReplicaRecords,
    { slots, items, locks }: RestoredReplicas,
  ): ReplicaParts {
    const { placement } = items;
    const whenKept = (onDurable: () => void): void => this.#whenDurable(onDurable);

    return {
      ring,
      placement,
      items,
      values: new LargeValues(ports.disk),
      slots,
      lastWords: new LastWords({ ring, slots, placement }, records.lastWords ?? null, whenKept),
      confirmations: new Confirmations(() => this.parts),
      router,
      post: this.readPost,
      config,
      locks,
      fences: new Fences(() => this.parts),
      vaultRuns: new VaultRuns(),
      backoff: new Backoff({ ring, slots, router }, out => this.#onResumed(out)),
      holder: () => placing?.roster.holder ?? null,
      standby: () => this.standby,
      isHidden: () => placing?.roster.own.traits.isHidden ?? false,
      hasCrowd: key => this.observed.hasCrowd(key),
      knownEnds: () => ports.knownEnds(),
      apply: (newer, durability, out) => this.storedItems.apply(newer, durability, out),
      confirm: (item, out) => this.observed.onConfirmed(item, out),
      together: (committed, out) => this.observed.onDecided(committed, out),
      copy: (source, slot, out, onEnd) => this.#copier.copy(source, [slot], out, onEnd),
      copyFrozen: (owner, frozen, out) => this.ownership.learner.copyFrozen(owner, frozen, out),
      drop: (keys, out) => this.storedItems.drop(keys, out),
      empty: (unowned, out) => {
        this.ownership.learner.onEmptied(unowned);
        this.storedItems.empty(unowned, out);
      },
      wake: out => this.ownership.wake(out),
      whenKept,
      doubt: (owner, out, sinceMs) => this.ownership.half.doubt(owner, out, sinceMs),
      need: (slot, out) => this.ownership.steward.orphans.need(slot, out),
    };
  }

  /** The pauses of `Backoff` have ended. Transactions notice that with their next tick. */
  #onResumed(out: ReplicaOut): void {
    this.quorums.resume(out);
    this.observing.resume(out);
    this.absences.onChanged(out);
    this.standby?.wake(out);
    this.ownership.wake(out);
  }

  /**
   * Calls back once all earlier writes of this peer are durable. The core does not see the disk, but the answer to a
   * request is held back until then. So the peer sends a request to itself.
   */
  #whenDurable(onDurable: () => void): void {
    const { router, ring, placement, config } = this.parts;
    const options = { timeoutMs: config.requestTimeoutMs, only: ring.self.peer };

    router.request(placement.anchor(0), { type: 'view.keep' }, options, answer => {
      if (answer) onDurable();
      else this.#whenDurable(onDurable); // The disk is slow, or full.
    });
  }

  #createUpkeep(
    { upkeep, placing, ports, onLineageConflict }: Setup,
    records: ReplicaRecords,
    { lineage }: RestoredReplicas,
  ): Late<ReplicaUpkeep> {
    const { write, wallMs = () => 0, nowMs = () => 0 } = ports;
    const standby = placing && {
      lineage,
      roster: placing.roster,
      records: records.standby ?? { copy: new Map(), replicaAge: null, isInLog: false },
      isFetching: () => this.ownership.mover.isFetching,
      wallMs,
      nowMs,
    };
    const tools = {
      absences: this.absences,
      changer: this.ownership.changer,
      copier: this.#copier,
      finder: this.finder,
      notes: new LineageNotes(lineage, records.notes ?? null),
      register: this.register,
      rollCall: this.rollCall,
      write,
      onLineageConflict,
      standby: standby ?? null,
    };

    return upkeep.map(code => new code.ReplicaUpkeep(this.parts, tools));
  }

  #createServers({ placing, ports }: Setup, copies: CopyServer): ReplicaServers {
    const { parts, ownership } = this;

    return {
      parts,
      views: new ViewServer(parts),
      roster: placing?.roster ?? null,
      planner: ownership.planner,
      retainer: ownership.retainer,
      content: new ContentServer(parts),
      copies,
      reader: new ManyReader(parts),
      holderReads: this.holderReads,
      upkeep: this.upkeep,
      absences: this.absences,
      reports: this.reports,
      observed: this.observed,
      observing: this.observing,
      checker: new CrowdChecker(parts, this.partitions, ports.turns),
      catchUps: new CrowdCatchUps(parts, this.partitions),
    };
  }
}
