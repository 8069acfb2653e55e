import type { LitElement } from 'lit';
import type { RingSnapshot } from '../../api/monitoring/snapshot.ts';
import type { PeerId, PeerRef } from '../../core/kernel/machine.ts';
import { textOf } from '../../core/replication/locks/plan.ts';
import type { CommitTrace } from '../../core/transaction/transaction-contract.ts';
import { isOverview, type RingOverview } from '../ring-overview/ring-source.ts';
import { knownRefs } from '../ring-view/model.ts';
import { SurveyController } from '../ring-view/survey-controller.ts';
import { Frame } from '../shared/frame.ts';
import { peerNames } from '../shared/names.ts';
import { RingController } from '../shared/ring-controller.ts';
import type { TransactionSource } from './transaction-source.ts';

/** Maximum number of commits kept. */
const COMMIT_COUNT_MAX = 50;
/** Minimum time between snapshots of the peers' positions, which rarely change, however many commits there are. */
const PLACES_MS = 500;

/** The positions and the names of the peers. */
export interface Places {
  readonly refs: ReadonlyMap<PeerId, PeerRef>;
  readonly names: ReadonlyMap<PeerId, string>;
  /** This page's own peer; undefined on a simulated ring. */
  readonly self: PeerId | undefined;
}

export interface SeenCommit {
  readonly name: string;
  /** Its number, counted from the first commit seen. */
  readonly number: number;
  readonly trace: CommitTrace;
  readonly places: Places;
}

/** Keeps the last commits of a ring, and the positions of the peers that took part in them. */
export class CommitsController extends RingController {
  readonly #host: LitElement;
  readonly #frame: Frame;
  readonly #survey: SurveyController;
  readonly #commits = new Map<string, SeenCommit>();
  #count = 0;
  #places: (Places & { readonly atMs: number }) | undefined;
  #source: TransactionSource | undefined;
  #stop: (() => void) | undefined;

  constructor(host: LitElement) {
    super(host, {
      listeners: { transaction: ({ commit }) => this.#onRingCommit(commit) },
      onRing: ring => {
        this.#survey.ring = ring;
        if (!this.#source) this.clear();
      },
    });
    this.#host = host;
    this.#frame = new Frame(host);
    // Only a survey finds the positions of peers that are neither neighbours nor fingers.
    this.#survey = new SurveyController(host, () => (this.#places = undefined));
  }

  /** The last commits, oldest first. */
  get commits(): readonly SeenCommit[] {
    return [...this.#commits.values()];
  }

  get source(): TransactionSource | undefined {
    return this.#source;
  }

  set source(source: TransactionSource | undefined) {
    if (source === this.#source) return;
    this.#source = source;
    this.clear();
    this.#follow();
  }

  /** The ring as it is now. If this peer's neighbours have changed, a survey follows. */
  lookAround(): RingSnapshot | RingOverview | undefined {
    const snapshot = (this.#source ?? this.ring)?.snapshot();
    if (snapshot && !isOverview(snapshot)) this.#survey.notice(snapshot);
    return snapshot;
  }

  clear(): void {
    this.#commits.clear();
    this.#count = 0;
    this.#places = undefined;
    this.#host.requestUpdate();
  }

  override hostConnected(): void {
    super.hostConnected();
    this.#follow();
  }

  override hostDisconnected(): void {
    super.hostDisconnected();
    this.#stop?.();
    this.#stop = undefined;
  }

  #follow(): void {
    this.#stop?.();
    this.#stop = this.#host.isConnected
      ? this.#source?.on('transaction', ({ commit }) => this.#add(commit, this.#source))
      : undefined;
  }

  #onRingCommit(commit: CommitTrace): void {
    if (!this.#source) this.#add(commit, this.ring);
  }

  #add(trace: CommitTrace, from: TransactionSource | undefined): void {
    if (!from) return;
    const name = textOf(trace.id);
    const known = this.#commits.get(name);
    // Peers that have left since the decision are still shown at their former positions.
    const places = known?.places ?? this.#look(from);
    if (!known) this.#count += 1;
    this.#commits.set(name, { name, number: known?.number ?? this.#count, trace, places });
    for (const oldest of this.#commits.keys()) {
      if (this.#commits.size <= COMMIT_COUNT_MAX) break;
      this.#commits.delete(oldest);
    }
    this.#frame.request();
  }

  #look(from: TransactionSource): Places {
    const atMs = performance.now();
    if (this.#places && atMs - this.#places.atMs < PLACES_MS) return this.#places;
    const snapshot = from.snapshot();
    const refs = isOverview(snapshot)
      ? new Map(snapshot.peers.map(({ ref }) => [ref.peer, ref]))
      : knownRefs(snapshot);
    // Departed peers are removed only when they can no longer have a part in a commit.
    const all = new Map([...(this.#places?.refs ?? []), ...refs]);
    const ids = [...all.keys()];
    const names = from.nameOf
      ? new Map(ids.map(id => [id, from.nameOf?.(id) ?? id]))
      : peerNames(ids);
    const self = isOverview(snapshot) ? undefined : snapshot.self?.peer;
    this.#places = { refs, names, self, atMs };
    return this.#places;
  }
}
