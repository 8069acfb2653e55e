import type { PeerId } from '../../core/kernel/machine.ts';
import { angleOf, TURN } from '../ring-view/circle.ts';
import { branchOutPx } from '../ring-view/scene.ts';
import { spread } from '../ring-view/spread.ts';
import type { OverviewPeer, RingOverview } from './ring-source.ts';
import { findRings, type RingsFound, type Standing } from './rings.ts';

/** The measures of the drawing, in CSS pixels. */
export interface CrowdStage {
  readonly sizePx: number;
  /** Radius of the outermost circle. */
  readonly radiusPx: number;
  readonly dotPx: number;
  /** Distance from a circle to the first peers of its branches, outside of it. */
  readonly branchPx: number;
}

/** The target place of one peer. */
export interface Spot {
  readonly peer: OverviewPeer;
  readonly angle: number;
  readonly radiusPx: number;
  /** Null if the peer has no place on a ring. */
  readonly standing: Standing | null;
  /** Index of its circle; see `STRANDS`. */
  readonly strand: number;
  /** Whether it is drawn off its circle, as a branch. */
  readonly isOff: boolean;
  /** The part of the partitioned network in which it is, or was until the rings were merged. */
  readonly side: number;
}

export interface Layout extends RingsFound {
  readonly stage: CrowdStage;
  readonly spots: readonly Spot[];
  readonly byId: ReadonlyMap<PeerId, Spot>;
  /** Radii of the circles that are in use. */
  readonly strandsPx: readonly number[];
  /** Number of peers that take part in a merge of rings that are, or were until just now, separate. */
  readonly mergingCount: number;
}

/**
 * Relative radii of the circles: rings are drawn inside each other, the first one outside; from the fourth on they
 * share a circle.
 */
const STRANDS = [1, 0.74, 0.54, 0.38];

/** Minimum number of peers for which a circle is kept. */
const STAYING_COUNT_MIN = 4;

const SIZE_PX_MIN = 200;
/** Larger rings fill more than a screen's height. */
const SIZE_PX_MAX = 720;
const DOT_PX_MIN = 2;
const DOT_PX_MAX = 7;
/** Peers keep at most this part of an even distance, so that their true positions remain visible. */
const EVENNESS = 0.5;

/** Fits the drawing into a width: it is as high as it is wide. */
function crowdStage(widthPx: number, peerCount: number): CrowdStage {
  const sizePx = Math.min(SIZE_PX_MAX, Math.max(SIZE_PX_MIN, Math.floor(widthPx)));
  const branchPx = sizePx < 420 ? 11 : 16;
  const radiusPx = sizePx / 2 - 2 * branchPx - 14;
  const dotPx = (TURN * radiusPx) / (Math.max(peerCount, 1) * 3.4);
  return {
    sizePx,
    radiusPx,
    dotPx: Math.min(DOT_PX_MAX, Math.max(DOT_PX_MIN, dotPx)),
    branchPx,
  };
}

/**
 * Lays out successive overviews. It remembers the circle of each peer, so that a ring stays on its circle as long as
 * it exists, and each peer's part of a partitioned network, so that the parts can still be distinguished while their
 * rings are merged.
 */
export class CrowdLayout {
  #strandOf: ReadonlyMap<PeerId, number> = new Map();
  #sideOf: ReadonlyMap<PeerId, number> = new Map();
  #angles: { readonly key: string; readonly byId: ReadonlyMap<PeerId, number> } | undefined;

  lay(overview: RingOverview, widthPx: number): Layout {
    const found = findRings(overview);
    const stage = crowdStage(widthPx, overview.peers.length);
    const strands = this.#strands(found);
    const staying = this.#staying(overview, { found, strands });
    const sides = this.#sides(overview, found);
    const angles = this.#anglesOf(overview.peers, stage);
    // While most peers are on branches, there is no ring beside which branches could be drawn.
    const isInPieces = found.branchCount > found.standings.size / 2;
    const spots = overview.peers.map((peer): Spot => {
      const id = peer.ref.peer;
      const standing = found.standings.get(id) ?? null;
      const stays = staying.get(id);
      const ring = standing ? (strands[standing.ring] ?? 0) : STRANDS.length - 1;
      const strand = stays ?? ring;
      const isOff = !isInPieces && stays === undefined && (standing?.depth ?? 0) > 0;
      const out = isOff ? branchOutPx(standing?.depth ?? 0, stage.branchPx) : 0;
      return {
        peer,
        angle: angles.get(id) ?? 0,
        radiusPx: stage.radiusPx * (STRANDS[strand] ?? 1) + out,
        standing,
        strand,
        isOff,
        side: sides.get(id) ?? 0,
      };
    });
    moveOutwards(spots, stage);
    this.#strandOf = new Map(
      spots.filter(spot => spot.standing).map(spot => [spot.peer.ref.peer, spot.strand]),
    );
    const inUse = new Set(spots.filter(spot => spot.standing).map(spot => spot.strand));
    // A peer may repair a pointer within its own ring by a merge: then no merge is visible.
    const isApart =
      new Set(sides.values()).size > 1 ||
      found.rings.some(({ core, turnCount }, i) => turnCount > 1 || (i > 0 && core.length > 1));
    const merging = overview.peers.filter(({ mergingWith }) => mergingWith !== null);
    return {
      ...found,
      mergingCount: isApart ? merging.length : 0,
      stage,
      spots: spots.sort((a, b) => a.peer.ref.position - b.peer.ref.position),
      byId: new Map(spots.map(spot => [spot.peer.ref.peer, spot])),
      strandsPx: [...inUse].map(strand => stage.radiusPx * (STRANDS[strand] ?? 1)),
    };
  }

  /** The circle of each ring: the one on which most of its peers were, unless a larger ring has it. */
  #strands({ rings }: RingsFound): number[] {
    const taken = new Set<number>();
    const last = STRANDS.length - 1;
    const wanted = rings.map(({ core }) =>
      mode(core.map(({ ref }) => this.#strandOf.get(ref.peer))),
    );
    return wanted.map(strand => {
      const first = STRANDS.findIndex((_, i) => !taken.has(i));
      const free = strand === undefined || taken.has(strand) ? (first < 0 ? last : first) : strand;
      taken.add(free);
      return free;
    });
  }

  /**
   * The first pointer that a merge moves makes a whole ring a branch of the other one. Its peers stay on their
   * circle, which no other ring uses, until they have a place on the other ring.
   */
  #staying(
    { peers }: RingOverview,
    { found, strands }: { readonly found: RingsFound; readonly strands: readonly number[] },
  ): ReadonlyMap<PeerId, number> {
    const staying = new Map<PeerId, number>();
    const counts = new Map<number, number>();
    for (const { ref } of peers) {
      const standing = found.standings.get(ref.peer);
      const before = this.#strandOf.get(ref.peer);
      if (!standing || standing.depth === 0 || before === undefined) continue;
      if (strands.includes(before)) continue;
      staying.set(ref.peer, before);
      counts.set(before, (counts.get(before) ?? 0) + 1);
    }
    for (const [id, strand] of staying) {
      if ((counts.get(strand) ?? 0) < STAYING_COUNT_MIN) staying.delete(id);
    }
    return staying;
  }

  #sides({ peers }: RingOverview, { rings }: RingsFound): ReadonlyMap<PeerId, number> {
    const now = new Map(peers.map(peer => [peer.ref.peer, peer.side]));
    const isCut = new Set(now.values()).size > 1;
    const isMending =
      rings.filter(({ core }) => core.length > 1).length > 1 ||
      peers.some(({ mergingWith }) => mergingWith !== null);
    if (isCut || !isMending) this.#sideOf = now;
    return this.#sideOf;
  }

  /** The angles of the peers, cached by the set of peers and the size, because positions never change. */
  #anglesOf(peers: readonly OverviewPeer[], stage: CrowdStage): ReadonlyMap<PeerId, number> {
    const key = `${stage.sizePx} ${peers.map(({ ref }) => `${ref.peer}.${ref.position}`).join()}`;
    if (this.#angles?.key === key) return this.#angles.byId;
    const sorted = peers.toSorted((a, b) => a.ref.position - b.ref.position);
    const even = (EVENNESS * TURN) / Math.max(1, sorted.length);
    const gap = Math.min(even, (2 * stage.dotPx + 1) / stage.radiusPx);
    const shown = spread(
      sorted.map(({ ref }) => angleOf(ref.position)),
      sorted.map(() => gap),
    );
    const byId = new Map(sorted.map(({ ref }, i) => [ref.peer, shown[i] ?? 0]));
    this.#angles = { key, byId };
    return byId;
  }
}

/** Moves the remaining rings outwards to the circles of rings that no longer exist. */
function moveOutwards(spots: Spot[], { radiusPx }: CrowdStage): void {
  const inUse = spots.filter(({ standing }) => standing).map(({ strand }) => strand);
  const order = [...new Set(inUse)].sort((a, b) => a - b);
  spots.forEach((spot, i) => {
    if (!spot.standing) return;
    const strand = order.indexOf(spot.strand);
    const rise = radiusPx * ((STRANDS[strand] ?? 1) - (STRANDS[spot.strand] ?? 1));
    spots[i] = { ...spot, strand, radiusPx: spot.radiusPx + rise };
  });
}

/** The most frequent value; undefined ones are ignored. */
function mode(values: readonly (number | undefined)[]): number | undefined {
  const counts = new Map<number, number>();
  let most: number | undefined;
  for (const value of values) {
    if (value === undefined) continue;
    const count = (counts.get(value) ?? 0) + 1;
    counts.set(value, count);
    if (most === undefined || count > (counts.get(most) ?? 0)) most = value;
  }
  return most;
}
