import type { PeerId } from '../../core/kernel/machine.ts';
import type { CommitTrace } from '../../core/transaction/transaction-contract.ts';
import {
  angleOf,
  arrowPath,
  at,
  chord,
  pointAt,
  pointFrom,
  shortestTurn,
  type Point,
} from '../ring-view/circle.ts';
import { boxAround, labelGapPx, placeLabels, type PlacedLabel } from '../ring-view/labels.ts';
import { spread, warp } from '../ring-view/spread.ts';
import type { Stage } from '../ring-view/stage.ts';
import { nameLines } from '../shared/names.ts';
import { castOf, type Flight, type Phase, type PhaseName } from './commit-story.ts';
import type { SeenCommit } from './commits-controller.ts';

/** The state of an item at one of its participants. */
export type ItemState = 'idle' | 'locked' | 'done';

export interface ActorShape {
  readonly peer: PeerId;
  readonly name: string;
  readonly isManager: boolean;
  readonly isReplicatedManager: boolean;
  readonly isSelf: boolean;
  /** Whether it has left the ring since, or its tab has ended. */
  readonly isGone: boolean;
  /** The numbers of the items that it holds. */
  readonly items: readonly number[];
  readonly state: ItemState;
  readonly angle: number;
  readonly centre: Point;
  readonly radius: number;
}

export interface FlightShape {
  readonly kind: PhaseName;
  readonly isRefusal: boolean;
  /** The path that the message has covered so far; null between two roles of one peer. */
  readonly path: string | null;
  readonly head: Point;
  /** The arrow head, drawn once the message has arrived. */
  readonly arrow: string | null;
}

export interface CommitScene {
  readonly actors: readonly ActorShape[];
  /** Peers that do not take part in the commit. */
  readonly others: readonly Point[];
  readonly flights: readonly FlightShape[];
  readonly labels: readonly PlacedLabel<ActorShape>[];
  /** Number of participants whose positions are unknown. */
  readonly missingCount: number;
}

export interface SceneMoment {
  readonly phases: readonly Phase[];
  /** Index of the phase that is shown. */
  readonly phase: number;
  /** Progress of that phase, 0 to 1. */
  readonly progress: number;
  readonly stage: Stage;
  /** Peers that have left the ring, or whose tab has ended. */
  readonly gone: ReadonlySet<PeerId>;
  /** Whether the labels also name the roles. */
  readonly hasRoles: boolean;
}

const MANAGER_SCALE = 1.35;
/** Space for the segments of the items around a dot. */
const HELD_PX = 6;
/** Possible distances of a label from its dot: along the circle, and outwards from the segments. */
const LABEL_ASIDE_PX = [0, 12, -12, 24, -24];
const LABEL_OUT_PX = [3, 8];

/** Computes every shape of a commit at one moment. */
export function composeCommit({ trace, places }: SeenCommit, moment: SceneMoment): CommitScene {
  const { stage, phases, phase, gone } = moment;
  const cast = castOf(trace);
  const refs = cast.flatMap(peer => places.refs.get(peer) ?? []);
  refs.sort((a, b) => a.position - b.position);
  const exact = refs.map(ref => angleOf(ref.position));
  const gapPx = Math.max(
    2 * (stage.dotPx * MANAGER_SCALE + HELD_PX),
    labelGapPx(refs.length, stage),
  );
  const angles = spread(
    exact,
    refs.map(() => gapPx / stage.radiusPx),
  );
  const actors = refs.map(({ peer }, i): ActorShape => {
    const angle = angles[i] ?? 0;
    const isManager = peer === trace.manager;
    return {
      peer,
      name: places.names.get(peer) ?? '',
      isManager,
      isReplicatedManager: trace.replicatedManagers.includes(peer),
      isSelf: peer === places.self,
      isGone: gone.has(peer),
      items: itemsOf(trace, peer),
      state: stateOf(peer, moment),
      angle,
      centre: pointAt(angle, stage.radiusPx),
      radius: stage.dotPx * (isManager ? MANAGER_SCALE : 1),
    };
  });
  const toShown = warp(exact, angles);
  const others = [...places.refs.values()]
    .filter(ref => !cast.includes(ref.peer) && !gone.has(ref.peer))
    .map(ref => pointAt(toShown(angleOf(ref.position)), stage.radiusPx));
  const byId = new Map(actors.map(actor => [actor.peer, actor]));
  const shown = phases[phase];
  return {
    actors,
    others,
    flights: (shown?.flights ?? []).flatMap(flight => {
      const from = byId.get(flight.from);
      const to = byId.get(flight.to);
      if (!shown || !from || !to) return [];
      const far = arrival(flight, shown, moment.progress);
      return far > 0 ? [flightShape({ ...flight, from, to }, shown.name, far)] : [];
    }),
    labels: labels(actors, moment),
    missingCount: cast.length - refs.length,
  };
}

function itemsOf({ items }: CommitTrace, peer: PeerId): number[] {
  return items.flatMap(({ participants }, item) => (participants.includes(peer) ? [item] : []));
}

/** Progress of a message, 0 to 1: messages keep the order of the real times, and none is too fast to see. */
function arrival({ fromMs, untilMs }: Flight, phase: Phase, progress: number): number {
  const lengthMs = Math.max(phase.endedMs - phase.beganMs, 0.001);
  const from = ((fromMs - phase.beganMs) / lengthMs) * 0.5;
  const until = 0.5 + ((untilMs - phase.beganMs) / lengthMs) * 0.5;
  return Math.min(1, Math.max(0, (progress - from) / Math.max(until - from, 0.1)));
}

/** The state of a participant's items: locked from the arrival of the request until that of the decision. */
function stateOf(peer: PeerId, { phases, phase, progress }: SceneMoment): ItemState {
  const hasArrived = (name: PhaseName): boolean => {
    const index = phases.findIndex(each => each.name === name);
    const of = phases[index];
    if (!of || index > phase) return false;
    if (index < phase) return true;
    const flight = of.flights.find(each => each.to === peer);
    return flight !== undefined && arrival(flight, of, progress) === 1;
  };
  if (hasArrived('decision')) return 'done';
  return hasArrived('prepare') ? 'locked' : 'idle';
}

function flightShape(
  { from, to, isRefusal = false }: { from: ActorShape; to: ActorShape; isRefusal?: boolean },
  kind: PhaseName,
  far: number,
): FlightShape {
  if (from === to) return { kind, isRefusal, path: null, head: to.centre, arrow: null };
  const turn = Math.abs(shortestTurn(from.angle, to.angle));
  const { control, direction } = chord(from.centre, to.centre, turn);
  // The first part of a quadratic curve is itself a quadratic curve (de Casteljau).
  const pull = between(from.centre, control, far);
  const head = between(pull, between(control, to.centre, far), far);
  const tip = pointFrom(to.centre, direction + Math.PI, to.radius + HELD_PX);
  return {
    kind,
    isRefusal,
    path: `M${at(from.centre)}Q${at(pull)} ${at(head)}`,
    head,
    arrow: far === 1 ? arrowPath(tip, direction, 9) : null,
  };
}

function between(a: Point, b: Point, part: number): Point {
  return { x: a.x + (b.x - a.x) * part, y: a.y + (b.y - a.y) * part };
}

/** The most important role of a peer; the segments around its dot show the items that it holds. */
export function rolesOf({ isManager, isReplicatedManager }: ActorShape): string {
  if (isManager) return isReplicatedManager ? 'TM, home' : 'TM';
  return isReplicatedManager ? 'home' : 'TP';
}

function labels(
  actors: readonly ActorShape[],
  { stage, hasRoles }: SceneMoment,
): PlacedLabel<ActorShape>[] {
  const { widthPx, heightPx, fontPx, radiusPx } = stage;
  const requests = actors.map(actor => ({
    subject: actor,
    lines: [
      ...(actor.isSelf ? ['you'] : nameLines(actor.name)),
      ...(hasRoles ? [rolesOf(actor)] : []),
    ],
    places: LABEL_ASIDE_PX.flatMap(aside =>
      LABEL_OUT_PX.map(out => ({
        angle: actor.angle + aside / radiusPx,
        radius: radiusPx + actor.radius + HELD_PX + out,
      })),
    ),
    priority: actor.isManager ? 2 : actor.isReplicatedManager ? 1 : 0,
  }));
  const obstacles = actors.map(({ centre, radius }) => ({ centre, radius: radius + HELD_PX + 1 }));
  return placeLabels(requests, obstacles, {
    // Names are bold here, and so wider than in the drawing of the ring.
    metrics: { charPx: fontPx * 0.68, linePx: fontPx * 1.25 },
    bounds: boxAround({ x: 0, y: 0 }, widthPx, heightPx),
  });
}
