import type { PeerId, Pipe } from '../../../index.ts';
import { Recent } from '../../../kit/recent.ts';
import { CHOKE_ROUND_MS, type ChokePolicy } from './choker.ts';
import type { Context } from './context.ts';
import { Neighbour, type NeighbourEvents } from './neighbour.ts';
import { PIPE_NAME } from './wire.ts';

/** The pipes that a tab uses for files. Other readers get fewer, so that the tab can always read too. */
const PIPE_COUNT_MAX = 24;
const READER_PIPE_COUNT_MAX = 20;

/** An unused pipe stays open for the next file; only briefly if the tab has too many. */
const IDLE_MS = 5_000;
const CROWDED_IDLE_MS = 500;

/** The share of a disk's merit that is left after each round: half in about six seconds. */
const MERIT_DECAY = 0.8;

/** A peer is not asked for this long after its second bad piece. */
const BAN_MS = 10 * 60_000;
const BAD_PIECE_COUNT_MAX = 2;

/** The pipes of one tab, how its uplink is shared among them, and what it knows of their peers. */
export class Neighbours {
  readonly #context: Context;
  readonly #events: NeighbourEvents & { onAdd(): void };
  readonly #choker: ChokePolicy<Neighbour>;
  readonly #all = new Set<Neighbour>();
  readonly #dials = new Map<PeerId, Promise<Neighbour>>();
  readonly #merits = new Recent<string, number>(256);
  readonly #offences = new Recent<PeerId, { count: number; atMs: number }>(1_024);
  #isClosed = false;
  #round = { beganMs: 0, tickCount: 0, backlogCount: 0 };

  constructor(
    context: Context,
    choker: ChokePolicy<Neighbour>,
    events: Pick<NeighbourEvents, 'onWant'> & { onAdd(): void },
  ) {
    this.#context = context;
    this.#choker = choker;
    this.#events = { ...events, onEnd: neighbour => this.#all.delete(neighbour) };
  }

  get size(): number {
    return this.#all.size;
  }

  add(pipe: Pipe): Neighbour {
    const neighbour = new Neighbour(pipe, this.#context, this.#events);
    this.#all.add(neighbour);
    this.#events.onAdd();
    if (this.#isClosed) pipe.abort();
    return neighbour;
  }

  /** An open pipe to the peer. Two tabs that dial each other at the same moment have two. */
  find(peer: PeerId): Neighbour | undefined {
    return [...this.#all].find(({ pipe }) => pipe.peer === peer && pipe.isOpen);
  }

  /** Whether the tab's limit allows it to fetch from this peer. */
  canUse(peer: PeerId): boolean {
    if (this.#dials.has(peer) || this.find(peer)?.isInUse) return true;
    return this.#usedCount() + this.#dials.size < PIPE_COUNT_MAX;
  }

  /** Whether the tab's limit allows it to serve this neighbour. */
  canAdmit(neighbour: Neighbour): boolean {
    return neighbour.isInUse || this.#usedCount() < READER_PIPE_COUNT_MAX;
  }

  /** Opens a pipe, or joins the attempt that is under way. Rejects as `Tabring.connect` does. */
  dial(peer: PeerId): Promise<Neighbour> {
    const dial =
      this.#dials.get(peer) ??
      this.#context.ring
        .connect(peer, PIPE_NAME)
        .finally(() => this.#dials.delete(peer))
        .then(pipe => this.add(pipe));
    this.#dials.set(peer, dial);
    return dial;
  }

  /** Whether blocks wait for a neighbour other than this one. */
  isBusyBeside(neighbour: Neighbour): boolean {
    return [...this.#all].some(other => other !== neighbour && other.isBacklogged);
  }

  /** Counts a received block for the disk of its sender. */
  credit({ disk }: Neighbour, bytes: number): void {
    this.#merits.set(disk, (this.#merits.get(disk) ?? 0) + bytes);
  }

  /** Records that the peer has sent a bad piece or manifest. */
  blame(peer: PeerId): void {
    const count = this.#offenceCount(peer) + 1;
    this.#offences.set(peer, { count, atMs: this.#context.ring.environment.now() });
  }

  isBanned(peer: PeerId): boolean {
    return this.#offenceCount(peer) >= BAD_PIECE_COUNT_MAX;
  }

  tick(nowMs: number): void {
    const idleMs = this.#all.size > PIPE_COUNT_MAX ? CROWDED_IDLE_MS : IDLE_MS;
    for (const neighbour of this.#all) {
      if (neighbour.incoming.size + neighbour.outgoing.size > 0) neighbour.usedMs = nowMs;
      else if (nowMs - neighbour.usedMs > idleMs) neighbour.pipe.close();
    }
    const remote = [...this.#all].filter(({ pipe }) => !pipe.isLocal);
    this.#round.tickCount += 1;
    if (remote.some(({ isBacklogged }) => isBacklogged)) this.#round.backlogCount += 1;
    if (nowMs - this.#round.beganMs >= CHOKE_ROUND_MS) this.#endRound(remote, nowMs);
  }

  close(): void {
    this.#isClosed = true;
    for (const { pipe } of this.#all) pipe.abort();
  }

  #endRound(remote: readonly Neighbour[], nowMs: number): void {
    const sentBytes = remote.reduce((sum, neighbour) => sum + neighbour.takeSentBytes(), 0);
    // A choked peer cannot ask. It counts as an applicant until it has had its turn.
    const applicants = remote
      .filter(n => n.outgoing.size > 0 && (n.didRequest || n.isChoked || n.jobCount > 0))
      .map(key => ({
        key,
        merit: this.#merits.get(key.disk) ?? 0,
        isRepair: [...key.outgoing.values()].every(({ isRepair }) => isRepair),
      }));
    const choked = this.#choker.decide({
      applicants,
      bytesPerMs: sentBytes / (nowMs - this.#round.beganMs),
      wasBacklogged: this.#round.backlogCount > this.#round.tickCount / 2,
    });
    for (const neighbour of remote) {
      neighbour.didRequest = false;
      neighbour.setChoked(choked.has(neighbour));
    }
    for (const [disk, merit] of [...this.#merits]) {
      if (merit < 1_024) this.#merits.delete(disk);
      else this.#merits.set(disk, merit * MERIT_DECAY);
    }
    this.#round = { beganMs: nowMs, tickCount: 0, backlogCount: 0 };
  }

  #offenceCount(peer: PeerId): number {
    const offence = this.#offences.get(peer);
    const nowMs = this.#context.ring.environment.now();
    return offence && nowMs - offence.atMs < BAN_MS ? offence.count : 0;
  }

  #usedCount(): number {
    return [...this.#all].filter(({ isInUse }) => isInUse).length;
  }
}
