import { Alarm } from '../kernel/alarm.ts';
import type { Late, LateCode } from '../kernel/late.ts';
import { assert, unreachable, type PeerId, type PeerRef } from '../kernel/machine.ts';
import type { Delivery } from '../routing/router.ts';
import type { RingState } from '../ring/ring-state.ts';
import { ContentServer } from './content/content-server.ts';
import { Copier } from './content/copier.ts';
import { CopyServer } from './content/copy-server.ts';
import { Absences } from './lineage/absences.ts';
import { Acquaintances } from './lineage/acquaintances.ts';
import type { Gatherer } from './lineage/gatherer.ts';
import { RollCall } from './lineage/roll-call.ts';
import { tableOf, type ItemTable } from './content/item-table.ts';
import { LargeValues } from './content/large-values.ts';
import type { LastWordsMessage } from './views/last-words-message.ts';
import { Confirmations } from './views/confirmations.ts';
import { LastWords } from './views/last-words.ts';
import { Learner } from './content/learner.ts';
import { LineageNotes } from './lineage/lineage-notes.ts';
import { lineageOf } from './lineage/lineage-tag.ts';
import { MergeReports } from './lineage/merge-reports.ts';
import { LockTable } from './locks/lock-table.ts';
import { ObserveClient } from './observation/observe-client.ts';
import { OBSERVE_CONFIG } from './observation/observe-contract.ts';
import { ObserveServer } from './observation/observe-server.ts';
import { isPlanOf } from './locks/plan.ts';
import type { Cell, Placement } from './views/placement.ts';
import { Quorums } from './content/quorum.ts';
import { ManyReader, ReadPost } from './content/read-post.ts';
import { RegisterClient } from './content/register-client.ts';
import { StoredItems } from './content/stored-items.ts';
import { Drain } from './drain.ts';
import {
  REPLICA_CONFIG,
  type Absence,
  type CellState,
  type OnLineageConflict,
  type PlacementPorts,
  type ReachableCopy,
  type ReplicaConfig,
  type ReplicaOut,
  type ReplicaRouter,
  type SlotView,
  type Whereabouts,
} from './replica-contract.ts';
import type { ReplicaUpkeep } from './replica-upkeep.ts';
import { handleDelivery, type ReplicaServers } from './replica-handlers.ts';
import type { ReplicaLinked, ReplicaRouted } from './replica-message.ts';
import type { KeeperPorts, ReplicaParts } from './replica-parts.ts';
import type { ReplicaRecords } from './replica-records.ts';
import { Fences } from './snapshot/fences.ts';
import { Retainer } from './views/retainer.ts';
import { deletionOf } from './views/slot-records.ts';
import { HolderReads } from './content/holder-reads.ts';
import { PartitionReader } from './content/partition-reader.ts';
import { TentativeReads } from './content/tentative-reads.ts';
import { SeniorsHalf } from './views/seniors-half.ts';
import { SlotTable } from './views/slot-table.ts';
import { Mover } from './views/mover.ts';
import { OwnerLinks } from './views/owner-links.ts';
import { Planner } from './views/planner.ts';
import { Steward } from './views/steward.ts';
import { ViewChanger } from './views/view-changer.ts';
import { ViewFinder } from './views/view-finder.ts';
import { ViewServer } from './views/view-server.ts';
import { firstView, isSameLineage, type View } from './views/view.ts';
import { LastCopies } from './views/last-copies.ts';
import { HeldWords } from './views/held-words.ts';
import { StoredConfirmations } from './views/stored-confirmations.ts';
import { Witness } from './views/witness.ts';
import type { WitnessPorts } from './views/witness-message.ts';
import { inactiveCellCount, WaitingWatch } from './waiting-watch.ts';

/**
 * The replicas that a peer holds. The views, which the groups themselves change, name the owners of the cells; placement
 * only says which peers should own them.
 *
 * Invariants: 1. a cell answers only in the epoch in which it is active; 2. nothing is dropped
 * before all new owners hold it; 3. an item is never replaced by an older one.
 */
export class ReplicaKeeper {
  readonly placement: Placement;
  readonly items: ItemTable;
  readonly register: RegisterClient;
  readonly readPost: ReadPost;
  readonly partitions: PartitionReader;
  readonly holderReads: HolderReads;
  readonly tentativeReads: TentativeReads;
  readonly upkeep: Late<ReplicaUpkeep>;
  readonly reports: MergeReports;
  readonly absences: Absences;
  readonly gatherer: Pick<Gatherer, 'start'> = {
    start: (...request) => this.upkeep.run(({ gatherer }) => gatherer.start(...request)),
  };
  readonly rollCall: RollCall;
  /** Observes keys and ranges for this peer. */
  readonly observing: ObserveClient;
  /** Reports changes of the items kept here to their observers. */
  readonly observed: ObserveServer;
  readonly #ring: RingState;
  readonly #config: ReplicaConfig;
  readonly #slots: SlotTable;
  /** What the modules of the replicas share; used by transactions, too. */
  readonly parts: ReplicaParts;
  readonly finder: ViewFinder;
  readonly #servers: ReplicaServers;
  readonly #stored: StoredItems;
  readonly #drain: Drain;
  readonly #waiting: WaitingWatch;
  readonly #changer: ViewChanger;
  readonly #half: SeniorsHalf;
  /** These two are null for a keeper without links. */
  readonly witness: Witness | null;
  readonly #passed: StoredConfirmations | null;
  readonly #held = new HeldWords();
  readonly #steward: Steward;
  readonly #mover: Mover;
  /** These two are null where the ring alone places the cells, as in the explorers. */
  readonly #planner: Planner | null;
  readonly #ownerLinks: OwnerLinks | null;
  readonly #learner: Learner;
  readonly #retainer: Retainer;
  /** Null in the explorers. */
  readonly lastCopies: LastCopies | null;
  readonly quorums: Quorums;
  /** Records of another network, to be deleted. */
  #strange: ReplicaRecords | null;
  /** The next check of work in progress. */
  readonly #alarm = new Alarm('replica.tick');

  constructor(
    parts: {
      ring: RingState;
      router: ReplicaRouter;
      whereabouts: Whereabouts;
      placing?: PlacementPorts;
      witnessing?: WitnessPorts;
      upkeep: LateCode<{ readonly ReplicaUpkeep: typeof ReplicaUpkeep }>;
    },
    records: ReplicaRecords,
    ports: KeeperPorts,
    config: ReplicaConfig = REPLICA_CONFIG,
    onLineageConflict: OnLineageConflict | null = null,
  ) {
    const { ring, router, whereabouts } = parts;
    const { terms } = ring;
    assert(terms, 'a peer with a place must know the terms of its ring');
    this.#ring = ring;
    this.#config = config;
    const damagedSlots = new Set(records.damagedSlots);
    const lineage = lineageOf(terms);
    const { isAllDamaged: isAll, lastChosen = new Map<number, View>() } = records;
    const damage = { slots: damagedSlots, isAll, lastChosen };
    // The record of the peer's network was damaged, and it has joined another one: its old data is lost.
    this.#strange = records.slots.some(({ view }) => !isSameLineage(view.lineage, lineage))
      ? records
      : null;
    const { slots, ...items } = this.#strange ? { items: [], slots: [] } : records;
    this.#slots = new SlotTable(ring.self.peer, slots, damage, lineage);
    this.items = tableOf(terms, items);
    const { placement } = this.items;
    this.placement = placement;
    const ownParts = records.parts?.filter(({ plan }) => isPlanOf(plan, lineage));
    const locks = new LockTable(placement, ownParts);
    const post = new ReadPost(router, placement, whereabouts);
    this.readPost = post;
    this.parts = {
      ring,
      placement,
      items: this.items,
      values: new LargeValues(ports.disk),
      slots: this.#slots,
      lastWords: new LastWords(
        { ring, slots: this.#slots, placement },
        records.lastWords ?? null,
        go => this.#whenKept(go),
      ),
      confirmations: new Confirmations(() => this.parts),
      router,
      post,
      config,
      locks,
      fences: new Fences(() => this.parts),
      holder: () => parts.placing?.roster.holder ?? null,
      standby: () => this.standby,
      knownEnds: () => ports.knownEnds(),
      apply: (items, durability, out) => this.#stored.apply(items, durability, out),
      confirm: (item, out) => this.observed.onConfirmed(item, out),
      together: (items, out) => this.observed.onDecided(items, out),
      copy: (source, slot, out, onEnd) => copier.copy(source, [slot], out, onEnd),
      copyFrozen: (owner, slots, out) => this.#learner.copyFrozen(owner, slots, out),
      drop: (keys, out) => this.#stored.drop(keys, out),
      empty: (slots, out) => this.#stored.empty(slots, out),
      wake: out => this.#wake(out),
      whenKept: go => this.#whenKept(go),
      doubt: (owner, out, sinceMs) => this.#half.doubt(owner, out, sinceMs),
      need: (slot, out) => this.#steward.orphans.need(slot, out),
    };
    const copier = new Copier(this.parts);
    const finder = new ViewFinder(this.parts);
    this.finder = finder;
    const { placing, witnessing = null } = parts;
    this.witness = witnessing && new Witness(this.parts, witnessing);
    this.#passed =
      witnessing && new StoredConfirmations(this.parts, witnessing, records.confirmations ?? null);
    this.#planner = placing ? new Planner(this.parts, placing.roster) : null;
    this.#changer = new ViewChanger(this.parts, this.#planner?.census);
    this.#half = new SeniorsHalf(this.parts, this.#changer, this.#planner?.departures);
    this.#ownerLinks = placing ? new OwnerLinks(this.parts, placing) : null;
    this.#mover = new Mover(this.parts, this.#changer, copier, ports);
    this.#steward = new Steward(this.parts, this.#changer, this.#mover, finder, this.#planner);
    this.#learner = new Learner(this.parts, copier, finder, {
      ...ports,
      patienceMs: () => this.#changer.patienceMs(),
    });
    this.#retainer = new Retainer(this.parts);
    const awaitsStandby = (): boolean => this.standby?.isAwaited ?? false;
    this.lastCopies = placing ? new LastCopies(this.#slots, placing.roster, awaitsStandby) : null;
    this.quorums = new Quorums(this.parts, finder);
    this.register = new RegisterClient(this.parts, this.quorums);
    this.partitions = new PartitionReader(this.parts, this.quorums, this.register, post);
    this.holderReads = new HolderReads(
      this.parts,
      this.register,
      this.partitions,
      () => this.upkeep,
    );
    this.tentativeReads = new TentativeReads(this.parts, this.holderReads, () => {
      const holder = this.parts.holder();
      return holder !== null && placing?.roster.cardOf(holder)?.traits.hasStandby === true;
    });
    this.reports = new MergeReports(router, placing?.roster ?? null);
    const rollCall = new RollCall(this.parts, finder);
    this.rollCall = rollCall;
    const known = new Acquaintances(records.acquaintances ?? null);
    this.absences = new Absences(this.parts, ports, { rollCall, known, half: this.#half });
    const { absences, register } = this;
    const notes = new LineageNotes(lineage, records.notes ?? null);
    const tools = { absences, changer: this.#changer, copier, finder, notes, register, rollCall };
    const { write, wallMs = () => 0, nowMs = () => 0 } = ports;
    const { standby: ofCopy = { copy: new Map(), replicaAge: null, isInLog: false } } = records;
    const isFetching = (): boolean => this.#mover.isFetching;
    const standby = placing
      ? { lineage, roster: placing.roster, records: ofCopy, isFetching, wallMs, nowMs }
      : null;
    this.upkeep = parts.upkeep.map(
      code => new code.ReplicaUpkeep(this.parts, { ...tools, write, onLineageConflict, standby }),
    );
    this.observed = new ObserveServer(this.parts, OBSERVE_CONFIG);
    this.observing = new ObserveClient(this.parts, OBSERVE_CONFIG, {
      register: this.register,
      partitions: this.partitions,
      post,
      finder,
      server: this.observed,
      isConnected: () => ports.isConnected(),
    });
    this.#stored = new StoredItems(this.parts, copier, this.observed, records.damagedKeys);
    const copies = new CopyServer(this.parts);
    this.#drain = new Drain(this.parts, ports, this.#steward, this.#changer, copies);
    this.#waiting = new WaitingWatch(this.parts, this.#steward);
    this.#servers = {
      parts: this.parts,
      views: new ViewServer(this.parts),
      roster: placing?.roster ?? null,
      planner: this.#planner,
      retainer: this.#retainer,
      content: new ContentServer(this.parts),
      copies,
      reader: new ManyReader(this.parts),
      holderReads: this.holderReads,
      upkeep: this.upkeep,
      absences,
      reports: this.reports,
      observed: this.observed,
      observing: this.observing,
    };
    // An item that is damaged is missing: its slot's cells are filled again before they answer.
    for (const key of records.damagedKeys) this.#slots.relearn(placement.slotOf(key));
    const isAnyLost = records.isAllDamaged || records.areLocksDamaged === true;
    if (isAnyLost) for (const { slot } of slots) this.#slots.relearn(slot);
  }

  /** Null for a cell that is not this peer's. */
  state(cell: Cell): CellState | null {
    const { placement } = this;
    return this.#slots.state(placement.slotOfCell(cell), placement.replicaOf(cell));
  }

  cellsIn(state: CellState): Cell[] {
    const cells: Cell[] = [];
    for (const { slot, cells: own } of this.#slots.all()) {
      for (const replica of own.keys()) {
        if (this.#slots.state(slot, replica) !== state) continue;
        cells.push(this.placement.cell(slot, replica));
      }
    }
    return cells;
  }

  /** Whether the network merges into another one: its slots are closed for good. */
  get isClosing(): boolean {
    for (const { view } of this.#slots.all()) if (view.isClosed) return true;
    return false;
  }

  awaited(): Absence {
    return this.absences.current;
  }

  /** Null until its code has loaded. */
  get standby(): ReplicaUpkeep['standby'] {
    return this.upkeep.value?.standby ?? null;
  }

  /** The data from which a continuation would start. */
  reachableCopy(): ReachableCopy {
    const { lackingShare } = this.absences;
    return this.standby?.best(lackingShare) ?? { ageMs: null, lackingShare };
  }

  /** Whether this peer's cells are active, and at most background moves remain for them or for the cells of its range. */
  get isSteady(): boolean {
    return this.#steward.isSteady && this.#changer.isIdle && inactiveCellCount(this.#slots) === 0;
  }

  /** Whether no background moves remain either. */
  get isSettled(): boolean {
    return this.isSteady && !this.#steward.isBalancing;
  }

  /** Whether a restart should wait: it would cost the confirmations with which the senior's half is about to continue. */
  get isAboutToContinue(): boolean {
    return this.#half.isImminent;
  }

  /** Peers whose failure must be noticed as quickly as that of a ring neighbour. */
  get nearPeers(): Iterable<PeerId> {
    return this.#ownerLinks?.owners ?? [];
  }

  /** Whether the link to this peer must stay open. */
  needsLink(peer: PeerId): boolean {
    return this.#ownerLinks?.needs(peer) ?? false;
  }

  /** Whether this peer is proposing views now. */
  get isChanging(): boolean {
    return !this.#changer.isIdle;
  }

  /** What this peer knows of a slot; null if nothing. */
  slot(slot: number): SlotView | null {
    const known = this.#slots.get(slot);
    if (!known) return null;
    const { view, promised, accepted, collected } = known;
    const cells = new Map<number, CellState>();
    for (const replica of known.cells.keys()) {
      const state = this.#slots.state(slot, replica);
      if (state) cells.set(replica, state);
    }
    return { slot, view, cells, promised, accepted, collected };
  }

  *slots(): Iterable<SlotView> {
    for (const { slot } of this.#slots.all()) {
      const view = this.slot(slot);
      if (view) yield view;
    }
  }

  /** The first peer of a new network owns all cells. A peer that was part of it before knows what it owns. */
  found(isNew: boolean, out: ReplicaOut): void {
    const { terms, self } = this.#ring;
    if (isNew && terms) {
      const lineage = { foundedAtMs: terms.foundedAtMs, id: terms.founder };
      const view = firstView(lineage, self.peer, this.placement.degree);
      for (let slot = 0; slot < this.placement.slotCount; slot++) this.#slots.found(slot, view);
      this.#slots.flush(out);
    }
    this.#start(out);
  }

  /** The peer has a place in the ring: the former owner of the range knows the views of its cells. */
  joined(out: ReplicaOut): void {
    this.#planner?.quiet.onChange(out.now);
    this.#steward.onRangeChanged([this.#ring.succ.peer, this.#ring.pred.peer]);
    this.#start(out);
  }

  /** The start of the peer's range has changed. */
  onRangeChanged(
    change: { readonly from: PeerRef; readonly pred: PeerRef; readonly leaver: PeerRef | null },
    out: ReplicaOut,
  ): void {
    const { from, pred, leaver } = change;
    const hints = [from.peer, pred.peer, ...(leaver ? [leaver.peer] : [])];
    this.#planner?.quiet.onChange(out.now);
    this.#steward.onRangeChanged(hints, leaver?.peer ?? null);
    this.#wake(out);
  }

  /** There is a link to this run of the peer. */
  onLinkUp(peer: PeerId, incarnation: number, out: ReplicaOut): void {
    this.parts.lastWords.onMet(peer, incarnation, out);
    this.parts.confirmations.onLinkUp(peer, out);
    this.observing.onLinkUp(peer, out);
    this.#half.trust(peer);
    this.#passed?.onLinkUp(peer, out);
    this.witness?.onLinkUp(peer, out);
  }

  /** The link to the peer has ended, or is silent. `hasEnded`: its run is over for certain, so it may be reloading. */
  onPeerLost(peer: PeerId, hasEnded: boolean, out: ReplicaOut): void {
    const { returnMs, takeoverMs } = this.#config;
    this.parts.doubt(peer, out);
    // An owner that has restarted may have answered through this peer, and vanished with it before it had a link.
    if (this.#planner?.isCompact) {
      for (const owner of this.parts.slots.partners()) this.parts.doubt(owner, out);
    }
    if (hasEnded) this.witness?.onEnded(peer, out.now);
    this.#planner?.census.doubt(peer, hasEnded ? returnMs : takeoverMs, out.now, hasEnded);
    // The senior's card must say that it keeps its half before the next tick can plan that.
    this.#planner?.report(out.now);
    this.#wake(out);
  }

  /** The peer has described itself, or is not suspected any more. */
  onPeerHeard(peer: PeerId, out: ReplicaOut): void {
    this.#planner?.census.onHeard(peer);
    this.#wake(out);
  }

  /** The candidates for cells have changed. `dropped`: former ones, which may have left. */
  onRosterChanged(dropped: readonly PeerId[], out: ReplicaOut): void {
    this.#planner?.onRosterChanged(dropped, out.now);
    this.#wake(out);
  }

  /** The last words to this run of a peer; null if it must get none. */
  lastWordsTo(peer: PeerId, incarnation: number): ReplicaLinked | null {
    const words = this.parts.lastWords.to(peer, incarnation);
    return words && this.#passed ? this.#passed.restrict(peer, words) : words;
  }

  onMessage(from: PeerId, message: ReplicaLinked, out: ReplicaOut): void {
    switch (message.type) {
      case 'view.lastWords':
        return this.onLastWords(from, message, out);
      case 'view.heldWords':
        return this.onLastWords(from, this.#held.onWords(from, message), out);
      case 'witness.release':
        return this.onLastWords(message.holder, this.#held.onRelease(from, message), out);
      case 'witness.offer':
        return this.#passed?.onOffer(from, message, out);
      case 'witness.ask':
        return this.witness?.onAsk(from, message.incarnation);
      case 'witness.vouch':
        return this.#passed?.onVouch(from, message, out);
      default:
        return unreachable(message);
    }
  }

  /** The peer ends on purpose: the remaining owners may go on without it. Null: its words are still held. */
  onLastWords(peer: PeerId, words: LastWordsMessage | null, out: ReplicaOut): void {
    if (!words) return;
    this.parts.lastWords.onHeard(peer, words, out);
    this.#changer.onLastWords(out);
    this.quorums.askAgain(out);
    // Slots with open transactions, which the peer may have managed, are taken over at once.
    for (const { slot } of this.#slots.parts()) {
      if (this.parts.locks.hasAny(slot)) this.#steward.orphans.need(slot, out);
    }
    this.#wake(out);
  }

  /** Views, cell states or promises of these slots have changed. */
  onSlotsChanged(slots: readonly number[], out: ReplicaOut): void {
    this.parts.locks.wakeSlots(slots);
    this.quorums.onSlotsChanged(slots, out);
    if (this.#planner?.isOutdated(slots)) this.#wake(out);
    this.observed.onSlotsChanged(slots, out);
    this.observing.onSlotsChanged(slots, out);
  }

  /** Grows while a copy to or from this peer moves. */
  get copyProgress(): number {
    return this.readPost.portionCount + Math.max(0, this.#drain.sentMs);
  }

  /** A link has carried more of a copy that this peer sends. */
  onCopyMoving(nowMs: number): void {
    this.#drain.movedMs = nowMs;
  }

  /** The peer has left its range: it stays until other peers have taken over its data. */
  handOverAll(out: ReplicaOut): void {
    this.#wake(out);
  }

  onDelivery(delivery: Delivery<ReplicaRouted>, out: ReplicaOut): void {
    handleDelivery(this.#servers, delivery, out);
  }

  onTimer(name: string, out: ReplicaOut): void {
    switch (name) {
      case 'replica.tick':
        this.#alarm.reset();
        return this.#tick(out);
      case 'replica.repair':
        out.setTimer('replica.repair', this.#config.repairMs * (0.75 + out.random() / 2));
        this.upkeep.value?.repair.start(out);
        this.#steward.lookAround(out);
        this.#planner?.refresh();
        this.parts.lastWords.tidy(out);
        this.parts.confirmations.tidy();
        this.standby?.tidy(out);
        this.tentativeReads.tidy(out.now);
        this.#sweep(out);
        this.upkeep.value?.busyCollector.start(out);
        this.upkeep.value?.collector.start(out);
        return this.#wake(out);
      case 'replica.absence':
        return this.absences.onTimer(out);
      case 'replica.snapshot':
        return this.parts.fences.onTimer(out);
      case 'replica.standby':
        return this.standby?.onTimer(out);
      case 'register.retry':
        return this.quorums.onTimer(out);
      case 'observe.tick':
        return this.observing.onTimer(out);
      case 'observe.lease':
        return this.observed.onTimer(out);
      default:
        return out.count('replica.strangeTimer');
    }
  }

  #start(out: ReplicaOut): void {
    if (this.#strange) {
      out.count('replica.otherLineage');
      const { items, unread = [], slots } = this.#strange;
      out.persist(deletionOf([...items, ...unread], slots), 'strict');
      this.#strange = null;
    }
    const { repairMs, firstRepairMs } = this.#config;
    out.setTimer('replica.repair', firstRepairMs ?? repairMs * out.random());
    this.upkeep.run(({ standby }) => standby?.start(out));
    out.emit({ type: 'replica.changed' });
    this.#wake(out);
  }

  /** Schedules the next check of work in progress. */
  #wake(out: ReplicaOut, inMs = 0): void {
    this.#alarm.setIn(inMs, out);
  }

  #whenKept(go: () => void): void {
    const { router, ring, placement, config } = this.parts;
    const options = { timeoutMs: config.requestTimeoutMs, only: ring.self.peer };
    router.request(placement.anchor(0), { type: 'view.keep' }, options, answer => {
      if (answer) go();
      else this.#whenKept(go); // The disk is slow, or full.
    });
  }

  #tick(out: ReplicaOut): void {
    this.#stored.forgetDamaged(out);
    this.#changer.expire(out);
    if (this.#passed?.advance(out)) this.#wake(out, this.#config.tickMs);
    if (this.witness?.advance(out.now)) this.#wake(out, this.#config.tickMs);
    const isAsking = this.parts.confirmations.advance(out);
    const isDoubting = this.#half.advance(out);
    if (isAsking || isDoubting) this.#wake(out, this.#config.tickMs);
    const reportMs = this.#planner?.report(out.now) ?? null;
    if (reportMs !== null) this.#wake(out, reportMs);
    const isPlanning = this.#steward.advance(out);
    const isMoving = this.#steward.openCount > 0;
    const isFrozen = this.#steward.finish(out);
    this.#ownerLinks?.advance(out.now);
    this.#learner.advance(out);
    const isKeeping = this.#retainer.advance(out);
    const isBusy = isPlanning || isFrozen || isKeeping || !this.#learner.isIdle;
    this.#waiting.check(isMoving || isFrozen || !this.#learner.isIdle, out);
    if (this.#drain.check(out)) this.#wake(out, this.#config.tickMs);
    if (isBusy || !this.#changer.isIdle) this.#wake(out, this.#config.tickMs);
  }

  /** Drops items of slots that other peers own now and that are not retained for them. */
  #sweep(out: ReplicaOut): void {
    if (this.upkeep.value?.gatherer.isBusy) return;
    this.lastCopies?.tidy(out);
    const strange: number[] = [];
    for (const slot of this.items.slots()) {
      const known = this.#slots.get(slot);
      // It was copied ahead before a crash, so its present owners have to be looked up.
      if (!known) this.finder.refresh(slot, out);
      const isNeeded = !known || known.cells.size > 0 || known.retained !== null;
      if (!isNeeded && !this.#mover.isCopying(slot)) strange.push(slot);
    }
    this.#stored.empty(strange, out);
  }
}
