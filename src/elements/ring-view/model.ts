import type {
  LinkSnapshot,
  ReplicaSnapshot,
  RingMember,
  RingSnapshot,
} from '../../api/monitoring/snapshot.ts';
import { isSamePeer, type PeerId, type PeerRef } from '../../core/kernel/machine.ts';
import { isVaultPeer } from '../../core/kernel/vault-peer.ts';
import { peerNames } from '../shared/names.ts';

/** One replica of the shown key, with its index, which determines its colour. */
export interface KeyReplica extends ReplicaSnapshot {
  readonly index: number;
}

/** Maximum number of replicas, and so the number of colours. */
const COLOUR_COUNT = 8;

/**
 * The class that gives a replica, or an item of a commit, its colour. A class and not a style, which a strict content security policy would
 * block.
 */
export function colourOf({ index }: Pick<KeyReplica, 'index'>): string {
  return `colour-${index % COLOUR_COUNT}`;
}

/** All that this page's own peer knows of one peer. */
export interface PeerModel {
  readonly ref: PeerRef;
  readonly name: string;
  readonly isSelf: boolean;
  readonly isSucc: boolean;
  readonly isPred: boolean;
  readonly isFinger: boolean;
  /** Whether the last survey found it; a peer that did not answer is drawn hollow. */
  readonly isMember: boolean;
  /** Whether a tab runs it beside its own peer: it is from a closed tab, or the vault. */
  readonly isAdopted: boolean;
  /** Whether its tab runs the vault. */
  readonly isRunner: boolean;
  /** Of the vault: the name of the peer whose tab runs it, or "this tab". Otherwise, or if unknown, null. */
  readonly runBy: string | null;
  readonly isSuspected: boolean;
  /** Whether a suspicion of it has just ended. */
  readonly isCleared: boolean;
  /** Whether it is on a branch of the ring: its successor has another predecessor. */
  readonly isBranch: boolean;
  /**
   * Number of pointers from it along a branch to the ring: 0 on the ring, 1 beside it, more where a branch has
   * branches of its own.
   */
  readonly depth: number;
  /** Whether it was suspected or lost, is still contacted now and then, and is not known to be on this ring. */
  readonly isPassive: boolean;
  /** Whether it is the peer of another ring with which the current merge began. */
  readonly isMergedWith: boolean;
  readonly pred: PeerRef | null;
  readonly succ: PeerRef | null;
  readonly items: number | null;
  /** What it keeps of all keys in compact placement. Null in spread placement, where each key has its own owners. */
  readonly keeps: 'replicas' | 'standby' | null;
  /** The application's version of its page; null if unknown. */
  readonly version: string | null;
  /** The release of tabring that it runs; null if unknown. */
  readonly release: string | null;
  readonly link: LinkSnapshot | null;
  /** The replicas of the shown key that this peer owns. */
  readonly replicas: readonly KeyReplica[];
}

/** Maximum depth of a branch in the drawing; peers farther away are drawn at this depth. */
export const DEPTH_MAX = 4;

export interface RingModel {
  /** All known peers, clockwise by position. */
  readonly peers: readonly PeerModel[];
  readonly self: PeerModel | undefined;
  readonly replicas: readonly KeyReplica[];
  readonly snapshot: RingSnapshot;
  /** Number of open tabs: the peers of the last survey, or all known peers before the first one, without adopted ones. */
  readonly count: number;
}

export interface ModelOptions {
  readonly replicas?: readonly ReplicaSnapshot[] | undefined;
  /** Peers whose suspicion has just ended. */
  readonly cleared?: ReadonlySet<PeerId>;
}

/** Arranges a snapshot and the replicas of a key by peer. */
export function ringModel(
  snapshot: RingSnapshot,
  { replicas = [], cleared = new Set() }: ModelOptions = {},
): RingModel {
  const numbered = replicas.map((replica, index) => ({ ...replica, index }));
  const refs = knownRefs(snapshot, replicas);
  const members = membersOf(snapshot, refs);
  const names = peerNames([...refs.keys()]);
  const peers = [...refs.values()]
    .toSorted((a, b) => a.position - b.position || (a.peer < b.peer ? -1 : 1))
    .map(ref => peerModel(ref, { snapshot, members, replicas: numbered, names, cleared }));
  const present = peers.filter(peer =>
    snapshot.members.length > 0 ? peer.isMember : !peer.isPassive,
  );
  return {
    peers,
    self: peers.find(peer => peer.isSelf),
    replicas: numbered,
    snapshot,
    count: present.filter(peer => !peer.isAdopted).length,
  };
}

/** Whether the peer's own tab has ended, and another tab runs it. */
export function isFromClosedTab(peer: PeerModel): boolean {
  return peer.isAdopted && !isVaultPeer(peer.ref.peer);
}

/** Every peer that the snapshot mentions, in its newest incarnation. */
export function knownRefs(
  snapshot: RingSnapshot,
  replicas: readonly ReplicaSnapshot[] = [],
): Map<PeerId, PeerRef> {
  const { self, pred, succ, successors, branches, fingers, members, passive, merging } = snapshot;
  const spokenOf = [
    ...passive,
    merging?.with ?? null,
    ...members.flatMap(member => [member.pred, member.succ]),
    ...members.map(member => member.ref),
    ...replicas.map(replica => replica.owner),
    ...fingers.map(finger => finger.ref),
    ...branches,
    ...successors,
    succ,
    pred,
    self,
  ];
  const refs = new Map<PeerId, PeerRef>();
  for (const ref of spokenOf) {
    if (ref === null) continue;
    const known = refs.get(ref.peer);
    // Within one incarnation the later entry is used: it is closer to this peer's own knowledge.
    if (known === undefined || known.incarnation <= ref.incarnation) refs.set(ref.peer, ref);
  }
  return refs;
}

/** The data that a peer has reported of itself. */
type Told = Pick<PeerModel, 'pred' | 'succ' | 'items'> &
  Pick<RingMember, 'version' | 'release' | 'cells' | 'hasStandby' | 'isAdopted'>;

/** The members' own reports, without peers that have restarted since; this peer's data is its own. */
function membersOf(
  { members, self, pred, succ, branches, replicas }: RingSnapshot,
  refs: ReadonlyMap<PeerId, PeerRef>,
): Map<PeerId, Told> {
  const isCurrent = ({ ref }: RingMember): boolean => {
    const known = refs.get(ref.peer);
    return known !== undefined && isSamePeer(known, ref);
  };
  const byId = new Map<PeerId, Told>(
    members.filter(isCurrent).map(member => [member.ref.peer, member]),
  );
  if (self === null) return byId;
  // Branches of this peer exist although no survey finds them, because no other peer points to them.
  for (const { peer } of branches) {
    if (!byId.has(peer)) byId.set(peer, { pred: null, succ: self, items: null });
  }
  const cells = replicas.activeCells + replicas.frozenCells;
  byId.set(self.peer, { ...byId.get(self.peer), pred, succ, items: replicas.items, cells });
  return byId;
}

interface Surroundings {
  readonly snapshot: RingSnapshot;
  readonly members: ReadonlyMap<PeerId, Told>;
  readonly replicas: readonly KeyReplica[];
  readonly names: ReadonlyMap<PeerId, string>;
  readonly cleared: ReadonlySet<PeerId>;
}

function peerModel(ref: PeerRef, surroundings: Surroundings): PeerModel {
  const { snapshot, members, replicas, names, cleared } = surroundings;
  const { peer } = ref;
  const own = members.get(peer);
  const isSelf = snapshot.self?.peer === peer;
  const isPred = snapshot.pred?.peer === peer;
  const depth = depthOf(peer, surroundings);
  const isSuspected = snapshot.suspected.includes(peer) || (isPred && snapshot.isPredSuspected);
  const runner = snapshot.vault?.peer === peer ? snapshot.vault.runner : null;
  return {
    ref,
    name: names.get(peer) ?? '',
    isSelf,
    isSucc: snapshot.succ?.peer === peer && !isSelf,
    isPred: isPred && !isSelf,
    isFinger: snapshot.fingers.some(finger => finger.ref.peer === peer) && !isSelf,
    isMember: own !== undefined,
    isAdopted:
      isVaultPeer(peer) ||
      (!isSelf && (own?.isAdopted ?? snapshot.hosted.some(({ id }) => id === peer))),
    isRunner: snapshot.vault?.runner === peer,
    runBy: runner && (runner === snapshot.self?.peer ? 'this tab' : (names.get(runner) ?? null)),
    isSuspected,
    isCleared: !isSuspected && cleared.has(peer),
    isBranch: depth > 0,
    depth,
    isPassive: own === undefined && snapshot.passive.some(each => each.peer === peer),
    isMergedWith: snapshot.merging?.with.peer === peer,
    pred: own?.pred ?? null,
    succ: own?.succ ?? null,
    items: own?.items ?? null,
    keeps: snapshot.placement === 'compact' ? keptBy(own) : null,
    version: own?.version ?? null,
    release: own?.release ?? null,
    link: snapshot.links.find(each => each.peer === peer) ?? null,
    replicas: replicas.filter(replica => replica.owner?.peer === peer),
  };
}

function keptBy(told: Told | undefined): PeerModel['keeps'] {
  if (told?.cells) return 'replicas';
  return told?.hasStandby ? 'standby' : null;
}

/** Follows successors from a branch to the ring: to the first peer whose successor points back to it. */
function depthOf(peer: PeerId, { snapshot, members }: Surroundings): number {
  let depth = 0;
  for (let at = peer; depth < DEPTH_MAX; depth++) {
    if (snapshot.branches.some(each => each.peer === at)) return depth + 1;
    const succ = members.get(at)?.succ?.peer;
    const predOfSucc = succ === undefined ? undefined : members.get(succ)?.pred?.peer;
    if (succ === undefined || predOfSucc === undefined || predOfSucc === at) return depth;
    at = succ;
  }
  return depth;
}
