import { Alarm } from '../kernel/alarm.ts';
import type { PeerId } from '../kernel/machine.ts';
import type { Copier } from './content/copier.ts';
import type { CopyServer } from './content/copy-server.ts';
import { Learner } from './content/learner.ts';
import { Drain } from './drain.ts';
import type { PlacementPorts, ReplicaOut } from './replica-contract.ts';
import type { KeeperPorts, ReplicaParts } from './replica-parts.ts';
import { Mover } from './views/mover.ts';
import { OwnerLinks } from './views/owner-links.ts';
import { Planner } from './views/planner.ts';
import { Retainer } from './views/retainer.ts';
import { SeniorsHalf } from './views/seniors-half.ts';
import { Steward } from './views/steward.ts';
import { StoredConfirmations } from './views/stored-confirmations.ts';
import { ViewChanger } from './views/view-changer.ts';
import type { ViewFinder } from './views/view-finder.ts';
import type { ConfirmationsRecord, WitnessPorts } from './views/witness-message.ts';
import { Witness } from './views/witness.ts';
import { WaitingWatch } from './waiting-watch.ts';

type Tools = {
  readonly copier: Copier;
  readonly copies: CopyServer;
  readonly finder: ViewFinder;
  /** Missing where the ring alone places the cells, as in the explorers. */
  readonly placing: PlacementPorts | undefined;
  /** Missing for a keeper without links. */
  readonly witnessing: WitnessPorts | undefined;
  /** The confirmations that the previous run has passed on. */
  readonly confirmations: ConfirmationsRecord | null;
};

/**
 * The modules that move cells between peers, and the one timer that drives them.
 *
 * A move has many steps, and each waits for a message, for the disk or for a timeout. The modules have no timers of
 * their own. An event only records its fact and calls `wake`. The next `tick` then lets each module compare the present
 * state with the wanted one, and start what is due. So many events cost one pass over the slots, and a step whose
 * message was lost is simply started again.
 *
 * A cell passes the modules in this order:
 *
 * 1. `Planner` chooses the peer that should own it.
 * 2. In that peer, `Steward` decides when to take it, and `Mover` copies its data ahead.
 * 3. `ViewChanger` has the new view chosen.
 * 4. `Learner` copies what was written meanwhile. The cell then answers.
 * 5. In the former owner, `Retainer` drops the data once all new owners have it.
 *
 * Invariant: while a module reports work in progress, the next tick is at most `tickMs` away. An idle peer ticks only
 * when it is woken.
 */
export class Ownership {
  /** Null where the ring alone places the cells: each peer then wants the cells of its own range. */
  readonly planner: Planner | null;
  readonly steward: Steward;
  readonly mover: Mover;
  readonly changer: ViewChanger;
  readonly learner: Learner;
  readonly retainer: Retainer;
  /** Changes the view when exactly half of a slot's cells have vanished, and this peer is the senior. */
  readonly half: SeniorsHalf;
  /** Lets the next run of a peer with the role `'host'` use the senior's half. Null for a keeper without links. */
  readonly storedConfirmations: StoredConfirmations | null;
  /** The part of that peer's other tabs in this. Null for a keeper without links. */
  readonly witness: Witness | null;
  /** Keeps links to the owners. Null where there is no planner. */
  readonly ownerLinks: OwnerLinks | null;
  /** Tells a leaving peer when it may go. */
  readonly drain: Drain;
  readonly #waiting: WaitingWatch;
  readonly #parts: ReplicaParts;
  readonly #alarm = new Alarm('replica.tick');

  constructor(parts: ReplicaParts, ports: KeeperPorts, tools: Tools) {
    const { copier, copies, finder, placing, witnessing, confirmations } = tools;
    this.#parts = parts;

    const planner = placing ? new Planner(parts, placing.roster) : null;
    const changer = new ViewChanger(parts, planner?.census);
    this.planner = planner;
    this.changer = changer;

    const isWrittenOff = (peer: PeerId): boolean => planner?.census.isWrittenOff(peer) ?? false;
    this.mover = new Mover(parts, changer, copier, { ...ports, isWrittenOff });
    this.steward = new Steward(parts, changer, this.mover, finder, planner);
    this.learner = new Learner(parts, copier, finder, {
      ...ports,
      isWrittenOff,
      patienceMs: () => changer.patienceMs(),
    });
    this.retainer = new Retainer(parts);

    this.half = new SeniorsHalf(parts, changer, planner?.departures);
    this.witness = witnessing ? new Witness(parts, witnessing) : null;
    this.storedConfirmations = witnessing
      ? new StoredConfirmations(parts, witnessing, confirmations)
      : null;

    this.ownerLinks = placing ? new OwnerLinks(parts, placing) : null;
    this.drain = new Drain(parts, ports, this.steward, changer, copies);
    this.#waiting = new WaitingWatch(parts, this.steward);
  }

  /** Schedules a tick, unless an earlier one is scheduled already. */
  wake(out: ReplicaOut, inMs = 0): void {
    this.#alarm.setIn(inMs, out);
  }

  /** Lets each module start the steps that are due. */
  tick(out: ReplicaOut): void {
    const { steward, changer, learner } = this;
    const { tickMs } = this.#parts.config;
    this.#alarm.reset();

    // Attempts that have timed out end first, because a slot has only one attempt at a time.
    changer.expire(out);
    this.#advanceSeniorsHalf(out);

    // The plan depends on who has left, so that is updated before it.
    const reportMs = this.planner?.report(out.now) ?? null;
    if (reportMs !== null) this.wake(out, reportMs);
    const isPlanning = steward.advance(out);
    const wantsCells = steward.openCount > 0;
    const isFrozen = steward.finish(out);

    this.ownerLinks?.advance(out.now);
    learner.advance(out);
    const isRetaining = this.retainer.advance(out);
    const isLearning = !learner.isIdle;

    // Each of these three ends soon unless a majority is missing. If they last, the peer reports that it waits.
    this.#waiting.check(wantsCells || isFrozen || isLearning, out);
    const isDraining = this.drain.check(out);

    const isBusy = isPlanning || isFrozen || isRetaining || isLearning || isDraining;
    if (isBusy || !changer.isIdle) this.wake(out, tickMs);
  }

  /** Collects the confirmations that the senior needs for its half, and uses the half where that is due. */
  #advanceSeniorsHalf(out: ReplicaOut): void {
    const { confirmations, config } = this.#parts;

    const waitsToAskWitnesses = this.storedConfirmations?.advance(out);
    if (waitsToAskWitnesses) this.wake(out, config.tickMs);

    const waitsForHolder = this.witness?.advance(out.now);
    if (waitsForHolder) this.wake(out, config.tickMs);

    const waitsToAskAgain = confirmations.advance(out);
    const waitsForOwners = this.half.advance(out);
    if (waitsToAskAgain || waitsForOwners) this.wake(out, config.tickMs);
  }
}
