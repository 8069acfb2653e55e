import type { LitElement } from 'lit';
import type { RingSnapshot } from '../../api/monitoring/snapshot.ts';
import type { PeerId } from '../../core/kernel/machine.ts';
import { isOverview, type RingOverview } from '../ring-overview/ring-source.ts';
import { isFromClosedTab, ringModel, type PeerModel } from '../ring-view/model.ts';
import { PollController } from '../shared/poll-controller.ts';
import type { CommitsController, SeenCommit } from './commits-controller.ts';

/** A source reports only commits, so departures are found by looking at it this often. That sends no message. */
const PERIOD_MS = 250;

/** Tracks which peers are there, because a commit stays on the screen while its peers may leave. */
export class PresenceController extends PollController {
  readonly #commits: CommitsController;
  #present: ReadonlySet<PeerId> = new Set();
  #lookedMs = -Infinity;
  #shown: SeenCommit | undefined;

  constructor(host: LitElement, commits: CommitsController) {
    super(host, {
      work: async () => {
        if (commits.commits.length > 0 && this.#look()) host.requestUpdate();
      },
      delayMs: () => PERIOD_MS,
    });
    this.#commits = commits;
  }

  /** The peers in the drawing of this commit that are no longer there. */
  goneOf(commit: SeenCommit): ReadonlySet<PeerId> {
    // A new commit may have new peers, and a hidden element does not poll.
    const isOld = performance.now() - this.#lookedMs > PERIOD_MS;
    if (isOld || commit.places !== this.#shown?.places) this.#look();
    this.#shown = commit;

    return new Set([...commit.places.refs.keys()].filter(peer => !this.#present.has(peer)));
  }

  /** Returns whether the peers have changed. */
  #look(): boolean {
    const before = this.#present;
    const snapshot = this.#commits.lookAround();
    const peers = snapshot ? presentIn(snapshot) : [];

    this.#present = new Set(peers);
    this.#lookedMs = performance.now();
    return peers.length !== before.size || peers.some(peer => !before.has(peer));
  }
}

function presentIn(snapshot: RingSnapshot | RingOverview): PeerId[] {
  if (isOverview(snapshot)) return snapshot.peers.map(({ ref }) => ref.peer);

  // The last survey may be older than a peer's arrival, so a connection counts too.
  const isHeard = ({ isMember, link }: PeerModel): boolean =>
    isMember || link?.state === 'open' || snapshot.members.length === 0;
  return ringModel(snapshot)
    .peers.filter(peer => isHeard(peer) && !peer.isSuspected && !isFromClosedTab(peer))
    .map(({ ref }) => ref.peer);
}
