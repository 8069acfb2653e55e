import type { PeerId } from '../../core/kernel/machine.ts';
import { nameLines } from '../shared/names.ts';
import {
  angleOf,
  arcPath,
  arrowPath,
  at,
  chord,
  normalise,
  pointAt,
  pointFrom,
  shortestTurn,
  TURN,
  type Point,
} from './circle.ts';
import {
  boxAround,
  labelGapPx,
  LABELLED_COUNT_MAX,
  placeLabel,
  placeLabels,
  touches,
  type Box,
  type Disc,
  type LabelMetrics,
  type LabelPlace,
  type PlacedLabel,
} from './labels.ts';
import type { KeyReplica, PeerModel, RingModel } from './model.ts';
import { pinAt, placePins, type PinObstacles, type PinWish } from './pins.ts';
import { spread, warp } from './spread.ts';
import type { Place } from './motion-controller.ts';
import { orbitOf, type Stage } from './stage.ts';
import { placeTransportTags, type TransportTag } from './transports.ts';

export interface PeerShape {
  readonly peer: PeerModel;
  readonly angle: number;
  /** Distance from the circle: outwards on a branch, inwards (negative) for lost peers. */
  readonly outPx: number;
  readonly centre: Point;
  readonly radius: number;
  /** The square on the inner side of the dot that shows what the peer keeps; its radius is half of its side. */
  readonly mark: Disc | null;
}

/** A pointer between two neighbours, along the circle. */
export interface PointerShape {
  readonly from: PeerModel;
  readonly kind: 'succ' | 'pred';
  /** Whether the pointer passes another peer or is not mutual: the ring is imperfect here. */
  readonly isOdd: boolean;
  readonly path: string;
  /** The arrow head; null where it would not fit. */
  readonly arrow: string | null;
}

/** A link or a routing shortcut from this peer to another, across the circle. */
export interface ChordShape {
  readonly to: PeerModel;
  /** The start, the control point and the end of the quadratic curve. */
  readonly curve: readonly [Point, Point, Point];
  readonly path: string;
  readonly arrow: string | null;
}

/** One replica of the shown key: a pin at its position or beside its owner, and a line to that owner. */
export interface ReplicaShape {
  readonly replica: KeyReplica;
  readonly angle: number;
  readonly pin: Point;
  readonly stem: { readonly from: Point; readonly to: Point };
  /** The line to the owner; null when none is known. */
  readonly lead: string | null;
  /** The angle between the pin and the owner, in radians. */
  readonly span: number;
}

export interface Scene {
  readonly peers: readonly PeerShape[];
  readonly pointers: readonly PointerShape[];
  readonly chords: readonly ChordShape[];
  readonly transports: readonly TransportTag[];
  readonly range: string | null;
  /** Radius of the inner circle of lost peers; null when there are none. */
  readonly strandPx: number | null;
  readonly replicas: readonly ReplicaShape[];
  readonly labels: readonly PlacedLabel<PeerModel>[];
}

export interface SceneOptions {
  readonly stage: Stage;
  /** The current place of each peer; see `targetPlaces`. */
  readonly places: ReadonlyMap<PeerId, Place>;
  /** The peer under the pointer or the focus, which is labelled before all others. */
  readonly active: PeerId | undefined;
}

/** Factor by which this peer's own dot is larger. */
const SELF_SCALE = 1.35;
/** Possible distances of a label from its dot, along the circle. */
const LABEL_ASIDE_PX = [0, 14, -14, 26, -26];
/** Radius of the discs in a trail. */
const TRAIL_PX = 2;
/** Width of the replicas' segments around the dot of an owner. */
const HELD_PX = 5.25;
/** Distance of the discs in a trail: less than the height of a label, so that none fits between two discs. */
const TRAIL_STEP_PX = 8;
/** Minimum length of an arc with an arrow head. */
const ARROW_ARC_PX = 26;

function dotRadius(peer: PeerModel, stage: Stage): number {
  return peer.isSelf ? stage.dotPx * SELF_SCALE + 1 : stage.dotPx;
}

/**
 * The target places of the peers: at their positions, moved apart as far as their dots and labels require; those on a branch
 * outside the circle, lost ones inside.
 */
export function targetPlaces({ peers }: RingModel, stage: Stage): Map<PeerId, Place> {
  const radii = peers.map(peer => dotRadius(peer, stage));
  const gaps = radii.map((radius, index) => {
    const next = radii[(index + 1) % radii.length] ?? radius;
    return Math.max(radius + next + 2, labelGapPx(peers.length, stage)) / stage.radiusPx;
  });
  const angles = spread(
    peers.map(peer => angleOf(peer.ref.position)),
    gaps,
  );
  return new Map(
    peers.map((peer, index) => {
      return [peer.ref.peer, { angle: angles[index] ?? 0, outPx: outPx(peer, stage) }];
    }),
  );
}

function outPx(peer: PeerModel, stage: Stage): number {
  return peer.isPassive ? -stage.strandPx : branchOutPx(peer.depth, stage.branchPx);
}

/** Distance of a branch from the circle: each further step is half as wide, so that a branch of any length fits. */
export function branchOutPx(depth: number, branchPx: number): number {
  return 2 * branchPx * (1 - 0.5 ** depth);
}

/** Distance along the orbit from an owner to its first pin, which leaves room for its name. */
const PIN_ASIDE_PX = 32;

/** Computes every shape of the drawing. */
export function composeScene(model: RingModel, options: SceneOptions): Scene {
  const { stage, places } = options;
  const peers = model.peers.map(peer => {
    const at = places.get(peer.ref.peer);
    const { angle, outPx } = at ?? { angle: angleOf(peer.ref.position), outPx: 0 };
    const centre = pointAt(angle, stage.radiusPx + outPx);
    const radius = dotRadius(peer, stage);
    const half = Math.min(10, 3 + radius) / 2;
    const markCentre = pointAt(angle, stage.radiusPx + outPx - radius - 6 - 1.4 * half);
    const mark = peer.keeps && { centre: markCentre, radius: half };
    return { peer, angle, outPx, centre, radius, mark };
  });
  const toShown = warp(
    model.peers.map(peer => angleOf(peer.ref.position)),
    peers.map(({ angle }) => angle),
  );
  const byId = new Map(peers.map(shape => [shape.peer.ref.peer, shape]));
  const isCompact = model.snapshot.placement === 'compact';
  const wishes = model.replicas.map((replica): PinWish => {
    const owner = replica.owner && byId.get(replica.owner.peer);
    // In compact placement a replica's position says nothing about its owner.
    const beside = isCompact && owner ? owner.angle - PIN_ASIDE_PX / orbitOf(stage) : undefined;
    return { angle: beside ?? toShown(angleOf(replica.position)), ownerAngle: owner?.angle };
  });
  const pinAngles = placePins(wishes, { stage, ...pinObstacles(peers, stage) });
  const replicas = model.replicas.map((replica, index) =>
    replicaShape(replica, pinAngles[index] ?? 0, { isCompact, byId, stage }),
  );
  const links = chords(model, byId);
  return {
    peers,
    pointers: peers.flatMap(shape => pointers(shape, { peers, byId, stage })),
    chords: links,
    transports: placeTransportTags(
      links,
      [...peers, ...peers.flatMap(({ mark }) => mark ?? [])],
      options,
    ),
    range: range(model, { byId, stage }),
    strandPx: model.peers.some(peer => peer.isPassive) ? stage.radiusPx - stage.strandPx : null,
    replicas,
    labels: labels(peers, replicas, options),
  };
}

type PointerLine = Pick<PointerShape, 'path' | 'arrow'>;

interface Setting {
  readonly byId: ReadonlyMap<PeerId, PeerShape>;
  readonly stage: Stage;
}

function pointers(
  from: PeerShape,
  { peers, byId, stage }: Setting & { readonly peers: readonly PeerShape[] },
): PointerShape[] {
  const { succ, pred } = from.peer;
  const shapes: PointerShape[] = [];
  const add = (kind: PointerShape['kind'], isOdd: boolean, line: PointerLine): void =>
    void shapes.push({ kind, from: from.peer, isOdd, ...line });
  const toSucc = succ && byId.get(succ.peer);
  if (toSucc && toSucc !== from && from.peer.isBranch) {
    add('succ', true, branchPath(from, { to: toSucc, stage }));
  } else if (toSucc && toSucc !== from) {
    const span = normalise(toSucc.angle - from.angle);
    const next = peers[(peers.indexOf(from) + 1) % peers.length];
    const isOdd = next !== toSucc && !isBesideTheWay(from, { to: toSucc, peers });
    const radius = stage.radiusPx + (isOdd ? stage.dotPx + 7 : 0);
    add('succ', isOdd, pointerPath(from, { to: toSucc, span, radius }));
  }
  const toPred = pred && byId.get(pred.peer);
  if (toPred && toPred !== from && !from.peer.isBranch && !toPred.peer.isPassive) {
    const span = -normalise(from.angle - toPred.angle);
    const isOdd = toPred.peer.succ !== null && toPred.peer.succ.peer !== from.peer.ref.peer;
    const radius = stage.radiusPx - stage.dotPx - 6;
    add('pred', isOdd, pointerPath(from, { to: toPred, span, radius }));
  }
  return shapes;
}

/** Whether all peers between two neighbours are off the circle: then the pointer passes none of them. */
function isBesideTheWay(
  from: PeerShape,
  { to, peers }: { readonly to: PeerShape; readonly peers: readonly PeerShape[] },
): boolean {
  const count = peers.length;
  const first = peers.indexOf(from);
  for (let step = 1; step < count; step++) {
    const between = peers[(first + step) % count];
    if (between === to) return true;
    if (between && !between.peer.isBranch && !between.peer.isPassive) return false;
  }
  return false;
}

/** The path of a pointer from a branch: outside along the circle, then down to the successor. */
function branchPath(
  from: PeerShape,
  { to, stage }: { readonly to: PeerShape; readonly stage: Stage },
): PointerLine {
  const orbit = stage.radiusPx + from.outPx;
  const span = normalise(to.angle - from.angle);
  // The way down is about as long as it is high.
  const bend = Math.min(span, (from.outPx - to.outPx) / orbit);
  const start = from.angle + (from.radius + 2) / orbit;
  const along = span - bend - (from.radius + 2) / orbit;
  const corner = pointAt(from.angle + span - bend, orbit);
  const begin = along > 0 ? corner : from.centre;
  const direction = Math.atan2(to.centre.x - begin.x, begin.y - to.centre.y);
  const back = (awayPx: number): Point => pointFrom(to.centre, direction + Math.PI, awayPx);
  const tip = back(to.radius + 2);
  const arc = along > 0 ? arcPath(start, along, orbit) : `M${at(begin)}`;
  return { path: `${arc}L${at(back(to.radius + 6))}`, arrow: arrowPath(tip, direction, 8) };
}

/** An arc between the edges of two dots, with an arrow head if there is room for one. */
function pointerPath(
  from: PeerShape,
  { to, span, radius }: { readonly to: PeerShape; readonly span: number; readonly radius: number },
): PointerLine {
  const sign = Math.sign(span);
  const start = from.angle + (sign * (from.radius + 2)) / radius;
  const room = Math.abs(span) - (from.radius + to.radius + 5) / radius;
  if (room <= 0) return { path: '', arrow: null }; // The dots touch, so no arc is needed.
  const hasArrow = room * radius > ARROW_ARC_PX;
  const end = start + sign * room;
  const arrow = hasArrow
    ? arrowPath(pointAt(end, radius), end + (sign * TURN) / 4 - (sign * 3) / radius, 8)
    : null;
  return { path: arcPath(start, sign * (hasArrow ? room - 4 / radius : room), radius), arrow };
}

function chords(model: RingModel, byId: ReadonlyMap<PeerId, PeerShape>): ChordShape[] {
  const from = model.self && byId.get(model.self.ref.peer);
  if (from === undefined) return [];
  return [...byId.values()]
    .filter(({ peer }) => !peer.isSelf)
    .filter(({ peer }) => peer.isFinger || peer.isMergedWith || peer.link !== null)
    .map(to => {
      const turn = Math.abs(shortestTurn(from.angle, to.angle));
      const { path, control, direction } = chord(from.centre, to.centre, turn);
      const tip = pointFrom(to.centre, direction + Math.PI, to.radius + 3);
      const arrow = to.peer.isFinger ? arrowPath(tip, direction, 8) : null;
      return { to: to.peer, curve: [from.centre, control, to.centre] as const, path, arrow };
    });
}

/** The arc `(pred, self]`: the identifiers for which this peer is responsible. */
function range({ self, snapshot }: RingModel, { byId, stage }: Setting): string | null {
  const end = self && byId.get(self.ref.peer);
  const start = snapshot.pred && byId.get(snapshot.pred.peer);
  if (end === undefined || !start) return null;
  const span = start === end ? TURN : normalise(end.angle - start.angle);
  return arcPath(end.angle - span, span, stage.radiusPx);
}

/** What pins keep clear of: the dots, and in a small ring the place that each label can always take. */
function pinObstacles(peers: readonly PeerShape[], stage: Stage): PinObstacles {
  const isSmallRing = peers.length <= LABELLED_COUNT_MAX;
  const boxes = isSmallRing ? peers.map(shape => outerLabel(shape, stage).box) : [];
  return { dots: peers.map(discOf), boxes };
}

/** A dot with the segments of its replicas. */
function discOf({ peer, centre, radius }: PeerShape): Disc {
  return { centre, radius: radius + (peer.replicas.length > 0 ? HELD_PX : 0) };
}

/** The nearest place of a peer's label that is clear of its dot, and outside the lines of all replicas. */
function outerLabel(
  shape: PeerShape,
  stage: Stage,
): { readonly at: LabelPlace; readonly box: Box } {
  const request = { subject: shape.peer, lines: linesOf(shape.peer) };
  const lines = { centre: { x: 0, y: 0 }, radius: orbitOf(stage) + TRAIL_PX };

  // A box has corners, so it can reach into a circle that its inner edge is clear of.
  for (let radius = lines.radius + 3; ; radius++) {
    const at = { angle: shape.angle, radius };
    const { box } = placeLabel(request, { at, metrics: metricsOf(stage) });
    if (!touches(box, lines) && !touches(box, discOf(shape))) return { at, box };
  }
}

function replicaShape(
  replica: KeyReplica,
  angle: number,
  { isCompact, byId, stage }: Setting & { readonly isCompact: boolean },
): ReplicaShape {
  const orbit = orbitOf(stage);
  const owner = replica.owner && byId.get(replica.owner.peer);
  const from = pointAt(angle, isCompact && owner ? orbit : stage.radiusPx - 4);
  const stem = { from, to: pointAt(angle, orbit) };
  const shape = { replica, angle, pin: pinAt(angle, stage), stem };
  if (!owner) return { ...shape, lead: null, span: 0 };
  // Along the orbit to the owner, then down to its dot.
  const span = normalise(owner.angle - angle);
  const foot = pointAt(owner.angle, stage.radiusPx + owner.radius + 4);
  const along = span * orbit < 1 ? '' : arcPath(angle, span, orbit);
  return { ...shape, lead: `${along || `M${at(pointAt(angle, orbit))}`}L${at(foot)}`, span };
}

/** The priority of a peer's label, for when there is not enough room for all. */
function priority(peer: PeerModel, active: PeerId | undefined): number {
  if (peer.ref.peer === active) return 6;
  if (peer.isSelf) return 5;
  if (peer.replicas.length > 0 || peer.keeps === 'replicas') return 4;
  if (peer.isSuspected || peer.isBranch || peer.isMergedWith) return 3;
  if (peer.isPassive) return 0;
  if (peer.isSucc || peer.isPred) return 2;
  return peer.isFinger || peer.keeps ? 1 : 0;
}

/** Distance from a dot to its label, which must not touch the marks around the dot. */
function clearance(peer: PeerModel, active: PeerId | undefined): number {
  if (peer.ref.peer === active) return 10;
  return peer.replicas.length > 0 ? 8 : 5;
}

/**
 * Possible places of a label: beside the dot, or outside the lines to replicas; important labels, and all of a
 * small ring, may be shifted sideways.
 */
function labelPlaces(
  shape: PeerShape,
  { stage, active, isSmallRing }: Omit<SceneOptions, 'places'> & { readonly isSmallRing: boolean },
): LabelPlace[] {
  const { peer, angle, outPx, radius } = shape;
  const beside = stage.radiusPx + outPx + radius + clearance(peer, active);
  const radii = outPx === 0 ? [beside, outerLabel(shape, stage).at.radius] : [beside];
  const asidePx = isSmallRing || priority(peer, active) >= 2 ? LABEL_ASIDE_PX : [0];
  return asidePx.flatMap(aside =>
    radii.map(each => ({ angle: angle + aside / stage.radiusPx, radius: each })),
  );
}

/** The line of a replica as a row of discs, as an obstacle for labels. */
function trail({ angle, span }: ReplicaShape, orbit: number): Disc[] {
  const steps = Math.ceil((span * orbit) / TRAIL_STEP_PX);
  return Array.from({ length: steps }, (_, i) => ({
    centre: pointAt(angle + (span * (i + 1)) / steps, orbit),
    radius: TRAIL_PX,
  }));
}

function linesOf(peer: PeerModel): string[] {
  return peer.isSelf ? ['you'] : nameLines(peer.name);
}

function metricsOf({ fontPx }: Stage): LabelMetrics {
  return { charPx: fontPx * 0.62, linePx: fontPx * 1.25 };
}

function labels(
  peers: readonly PeerShape[],
  replicas: readonly ReplicaShape[],
  { stage, active }: SceneOptions,
): PlacedLabel<PeerModel>[] {
  const { widthPx, heightPx } = stage;
  const orbit = orbitOf(stage);
  const obstacles: Disc[] = [
    ...peers.map(discOf),
    ...replicas.map(({ pin }) => ({ centre: pin, radius: stage.pinPx })),
    ...replicas.flatMap(replica => trail(replica, orbit)),
  ];
  const requests = peers.map(shape => ({
    subject: shape.peer,
    lines: linesOf(shape.peer),
    places: labelPlaces(shape, { stage, active, isSmallRing: peers.length <= LABELLED_COUNT_MAX }),
    priority: priority(shape.peer, active),
  }));
  return placeLabels(requests, obstacles, {
    metrics: metricsOf(stage),
    bounds: boxAround({ x: 0, y: 0 }, widthPx, heightPx),
  });
}
