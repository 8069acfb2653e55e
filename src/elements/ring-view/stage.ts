/** The measures of a drawing in CSS pixels: text keeps its size however wide the element is. */
export interface Stage {
  readonly widthPx: number;
  readonly heightPx: number;
  readonly radiusPx: number;
  /** Radius of an ordinary peer. */
  readonly dotPx: number;
  readonly fontPx: number;
  /** Distance from the edge of a dot to the arcs of the shown key. */
  readonly orbitPx: number;
  /** Radius of a replica's pin. */
  readonly pinPx: number;
  /** Distance from the circle to the first peers of a branch, outside of it. */
  readonly branchPx: number;
  /** Distance from the circle to the circle of lost peers, inside of it. */
  readonly strandPx: number;
}

/** Minimum width of a readable drawing. */
const WIDTH_PX_MIN = 200;
/** Maximum radius: larger rings are no easier to read, and fill more than a screen's height. */
const RADIUS_PX_MAX = 270;
const NARROW_PX = 420;
/** Distance of the lost peers' circle from the ring, relative to the radius. */
const STRAND_PART = 0.3;

export interface StageOptions {
  readonly widthPx: number;
  readonly peerCount: number;
  /** Length of the longest line of a label, in characters. */
  readonly nameLength: number;
  /** Number of lines of a label. Default 2. */
  readonly lineCount?: number;
}

/** Fits the ring and its labels into a width; the height follows. */
export function stageFor(options: StageOptions): Stage {
  const { widthPx: wanted, peerCount, nameLength, lineCount = 2 } = options;
  const widthPx = Math.max(WIDTH_PX_MIN, Math.floor(wanted));
  const isNarrow = widthPx < NARROW_PX;
  const fontPx = isNarrow ? 11 : 12.5;
  const orbitPx = isNarrow ? 9 : 12;
  const pinPx = isNarrow ? 8 : 9;
  const branchPx = isNarrow ? 20 : 26;
  const dotPxMax = isNarrow ? 7.5 : 10;
  const marginX = dotPxMax + branchPx + 5 + nameLength * fontPx * 0.62 + 3;
  const marginY = 1.35 * dotPxMax + 1 + orbitPx + 3 + lineCount * fontPx * 1.25 + 3;
  const radiusPx = Math.min(RADIUS_PX_MAX, widthPx / 2 - marginX);
  const dotPx = (2 * Math.PI * radiusPx) / (Math.max(peerCount, 1) * 4);
  return {
    widthPx,
    heightPx: Math.ceil(2 * (radiusPx + marginY)),
    radiusPx,
    dotPx: Math.min(dotPxMax, Math.max(2.5, dotPx)),
    fontPx,
    orbitPx,
    pinPx,
    branchPx,
    strandPx: radiusPx * STRAND_PART,
  };
}

/** The radius on which the lines from replicas to their owners run. */
export function orbitOf(stage: Stage): number {
  return stage.radiusPx + stage.dotPx + stage.orbitPx;
}
