import type { RingSnapshot } from '../../api/monitoring/snapshot.ts';
import type { PeerId, PeerRef } from '../../core/kernel/machine.ts';
import { angleOf, normalise, pointAt, TURN, type Point } from '../ring-view/circle.ts';
import type { CrowdGhost, Drawn } from './crowd-motion.ts';
import type { Layout } from './layout.ts';
import { sideColour, type Palette } from './palette.ts';

export interface Picture {
  readonly context: CanvasRenderingContext2D;
  readonly palette: Palette;
  readonly layout: Layout;
  readonly drawn: ReadonlyMap<PeerId, Drawn>;
  readonly ghosts: readonly CrowdGhost[];
  readonly nowMs: number;
  /** The active peer, and its own view of the ring. */
  readonly active: { readonly id: PeerId; readonly snapshot: RingSnapshot | null } | null;
  readonly pinned: PeerId | null;
}

/** Maximum number of merge lines drawn at once: more of them would hide the rings. */
const MERGE_LINES_MAX = 60;
const FONT_PX = 12;

/** Lines grouped by their style, so that each group is drawn at once. */
type Strokes = Map<string, { readonly path: Path2D; readonly style: Stroke }>;

interface Stroke {
  readonly colour: string;
  readonly widthPx: number;
  readonly dash?: readonly number[];
  readonly alpha?: number;
}

/** Draws all peers around the centre of the canvas. A few hundred peers take about a millisecond. */
export function paint(picture: Picture): void {
  const { context } = picture;
  const { sizePx } = picture.layout.stage;
  context.clearRect(0, 0, sizePx, sizePx);
  context.save();
  context.translate(sizePx / 2, sizePx / 2);
  paintCircles(picture);
  paintPointers(picture);
  paintMerges(picture);
  paintActiveLines(picture);
  paintGhosts(picture);
  paintPeers(picture);
  paintActive(picture);
  context.restore();
}

/** Draws the circles of the rings: where no pointer covers the circle between two dots, the ring has a gap. */
function paintCircles({ context, palette, layout }: Picture): void {
  context.strokeStyle = palette.line;
  context.lineWidth = 1;
  for (const radiusPx of layout.strandsPx) {
    context.beginPath();
    context.arc(0, 0, radiusPx, 0, TURN);
    context.stroke();
  }
}

function paintPointers({ context, palette, layout, drawn }: Picture): void {
  const strokes: Strokes = new Map();
  for (const from of drawn.values()) {
    const { standing } = from.spot;
    const to = standing && drawn.get(standing.next.ref.peer);
    if (!to || to === from) continue;
    const isCut = from.spot.peer.side !== to.spot.peer.side;
    const isLoopy = (layout.rings[standing.ring]?.turnCount ?? 1) > 1;
    const own = from.spot.isOff ? palette.branch : sideColour(from.spot.side, palette);
    const style: Stroke =
      isCut || standing.isBroken
        ? { colour: palette.suspect, widthPx: 1.5, dash: [3, 3] }
        : { colour: own, widthPx: 1.75 };
    addPointer(pathOf(strokes, style), { from, to, isLoopy });
  }
  strokeAll(context, strokes);
}

/** The last part of a pointer off the circle, in which it bends towards the circle. */
const BEND = 0.12;
/** Relative radius of pointers that pass other peers, as in a loopy ring. */
const LOOPY_PART = 0.94;

/** Adds a pointer: along the circle if both peers are on it; otherwise beside the circle, with a bend at the end. */
function addPointer(
  path: Path2D,
  { from, to, isLoopy }: { readonly from: Drawn; readonly to: Drawn; readonly isLoopy: boolean },
): void {
  const span = normalise(to.angle - from.angle);
  const isLevel = Math.abs(from.radiusPx - to.radiusPx) < 1;
  path.moveTo(from.x, from.y);
  // Two peers at nearly the same position may be in reverse order after they were moved apart.
  if (span > TURN / 2 && !isLevel) return path.lineTo(to.x, to.y);
  const radiusPx = from.radiusPx * (isLoopy ? LOOPY_PART : 1);
  const bend = isLevel && !isLoopy ? 0 : Math.min(span, BEND);
  // The canvas measures angles from the right, the ring from the top.
  const start = from.angle - TURN / 4;
  path.arc(0, 0, radiusPx, start, start + span - bend);
  if (bend === 0) return;
  const control = pointAt(to.angle, radiusPx);
  path.quadraticCurveTo(control.x, control.y, to.x, to.y);
}

function paintMerges({ context, palette, drawn, layout }: Picture): void {
  if (layout.mergingCount === 0) return;
  const strokes: Strokes = new Map();
  let count = 0;
  for (const from of drawn.values()) {
    const met = from.spot.peer.mergingWith;
    const to = met && drawn.get(met.peer);
    if (!to || count >= MERGE_LINES_MAX) continue;
    count += 1;
    const path = pathOf(strokes, { colour: palette.merge, widthPx: 1.5, dash: [5, 3] });
    path.moveTo(from.x, from.y);
    path.lineTo(to.x, to.y);
  }
  strokeAll(context, strokes);
}

/** Draws what the active peer knows: its fingers, and the peers that it suspects or has lost. */
function paintActiveLines({ context, palette, active, drawn, layout }: Picture): void {
  const from = active && drawn.get(active.id);
  if (!from || !active?.snapshot) return;
  const { fingers, suspected, passive } = active.snapshot;
  const strokes: Strokes = new Map();
  const { stage } = layout;
  // Departed peers are drawn at their former positions.
  const placeOf = ({ peer, position }: PeerRef): Point =>
    drawn.get(peer) ?? pointAt(angleOf(position), stage.radiusPx);
  for (const ref of passive) {
    const style = { colour: palette.muted, widthPx: 1, dash: [1, 4] };
    addChord(pathOf(strokes, style), from, placeOf(ref));
  }
  for (const { ref } of fingers) {
    const style = { colour: palette.finger, widthPx: 1.5, alpha: 0.8 };
    addChord(pathOf(strokes, style), from, placeOf(ref));
  }
  for (const id of suspected) {
    const to = drawn.get(id);
    const style = { colour: palette.suspect, widthPx: 1.5, dash: [2, 4] };
    if (to) addChord(pathOf(strokes, style), from, to);
  }
  strokeAll(context, strokes);
}

/** Adds a line that bends towards the centre, the more the farther its ends are apart; see `chord` in `circle.ts`. */
function addChord(path: Path2D, from: Point, to: Point): void {
  const reach = Math.hypot(to.x - from.x, to.y - from.y) / Math.hypot(from.x, from.y);
  const pull = (0.86 - 0.66 * Math.min(1, reach)) / 2;
  path.moveTo(from.x, from.y);
  path.quadraticCurveTo((from.x + to.x) * pull, (from.y + to.y) * pull, to.x, to.y);
}

function pathOf(strokes: Strokes, style: Stroke): Path2D {
  const key = [style.colour, style.widthPx, style.dash, style.alpha].join('|');
  const known = strokes.get(key);
  if (known) return known.path;
  const path = new Path2D();
  strokes.set(key, { path, style });
  return path;
}

function strokeAll(context: CanvasRenderingContext2D, strokes: Strokes): void {
  for (const { path, style } of strokes.values()) {
    context.strokeStyle = style.colour;
    context.lineWidth = style.widthPx;
    context.globalAlpha = style.alpha ?? 1;
    context.setLineDash([...(style.dash ?? [])]);
    context.stroke(path);
  }
  context.globalAlpha = 1;
  context.setLineDash([]);
}

/** Draws a fading cross at the place of each crashed peer. */
function paintGhosts({ context, palette, ghosts, nowMs, layout }: Picture): void {
  const size = layout.stage.dotPx + 1.5;
  context.strokeStyle = palette.muted;
  context.lineWidth = 2;
  for (const { x, y, untilMs } of ghosts) {
    context.globalAlpha = Math.min(1, Math.max(0, (untilMs - nowMs) / 500));
    context.beginPath();
    context.moveTo(x - size, y - size);
    context.lineTo(x + size, y + size);
    context.moveTo(x + size, y - size);
    context.lineTo(x - size, y + size);
    context.stroke();
  }
  context.globalAlpha = 1;
}

/** Draws the dots of the peers: filled, or hollow while paused, with a circle around suspected ones. */
function paintPeers({ context, palette, drawn, layout }: Picture): void {
  const { dotPx } = layout.stage;
  const marks = suspicionsOf(layout);
  for (const { x, y, spot } of drawn.values()) {
    const { peer, standing, side } = spot;
    const own = sideColour(side, palette);
    const isHollow = peer.isPaused || standing === null;
    context.fillStyle = isHollow ? palette.surface : own;
    context.strokeStyle = own;
    context.lineWidth = isHollow ? 1.75 : 1.25;
    circle(context, { x, y }, dotPx);
    context.fill();
    context.stroke();
    const suspicion = marks.get(peer.ref.peer);
    if (suspicion !== undefined) {
      context.strokeStyle = palette.suspect;
      context.lineWidth = suspicion === 'wrong' ? 2 : 1;
      context.globalAlpha = suspicion === 'wrong' ? 1 : 0.45;
      circle(context, { x, y }, dotPx + 3);
      context.stroke();
      context.globalAlpha = 1;
    } else if (peer.isCleared) {
      context.strokeStyle = own;
      context.lineWidth = 1.5;
      circle(context, { x, y }, dotPx + 4);
      context.stroke();
    }
  }
}

/**
 * The suspected peers: `wrong` if a peer suspects them that could reach them, `cut` if only peers in other parts of
 * the partitioned network do, which cannot reach them.
 */
function suspicionsOf({ spots, byId }: Layout): ReadonlyMap<PeerId, 'wrong' | 'cut'> {
  const marks = new Map<PeerId, 'wrong' | 'cut'>();
  for (const { peer } of spots) {
    for (const id of peer.suspected) {
      const isCut = byId.get(id)?.peer.side !== peer.side;
      if (!isCut || !marks.has(id)) marks.set(id, isCut ? 'cut' : 'wrong');
    }
  }
  return marks;
}

function circle(context: CanvasRenderingContext2D, { x, y }: Point, radiusPx: number): void {
  context.beginPath();
  context.arc(x, y, radiusPx, 0, TURN);
}

/** Draws a circle around the active peer, and its name. */
function paintActive({ context, palette, active, pinned, drawn, layout }: Picture): void {
  const { dotPx, sizePx } = layout.stage;
  for (const id of new Set([pinned, active?.id ?? null])) {
    const at = id === null ? undefined : drawn.get(id);
    if (at === undefined) continue;
    context.strokeStyle = palette.ink;
    context.lineWidth = 2;
    circle(context, at, dotPx + 5);
    context.stroke();
    context.font = `600 ${FONT_PX}px ${palette.font}`;
    context.textAlign = 'center';
    context.textBaseline = 'middle';
    const width = context.measureText(at.spot.peer.name).width;
    const label = pointAt(at.angle, at.radiusPx + dotPx + 8 + FONT_PX / 2 + width / 3);
    const edge = sizePx / 2 - width / 2 - 3;
    context.lineWidth = 4;
    context.lineJoin = 'round';
    context.strokeStyle = palette.surface;
    context.fillStyle = palette.ink;
    const x = Math.max(-edge, Math.min(edge, label.x));
    const y = Math.max(9 - sizePx / 2, Math.min(sizePx / 2 - 9, label.y));
    context.strokeText(at.spot.peer.name, x, y);
    context.fillText(at.spot.peer.name, x, y);
  }
}
