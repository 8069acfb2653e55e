import { nothing, svg, type SVGTemplateResult } from 'lit';
import { classMap } from 'lit/directives/class-map.js';
import { repeat } from 'lit/directives/repeat.js';
import type { PeerId } from '../../core/kernel/machine.ts';
import { arcPath, at, pointAt, show, TURN } from './circle.ts';
import { colourOf } from './model.ts';
import type { Ghost } from './motion-controller.ts';
import type { ChordShape, PointerShape, ReplicaShape, Scene } from './scene.ts';
import type { Stage } from './stage.ts';
import { transportOf, type TransportTag } from './transports.ts';

export interface RingOptions {
  readonly stage: Stage;
  readonly active: PeerId | undefined;
  readonly isMerging: boolean;
}

/**
 * Renders everything beneath the peers. Hidden from screen readers, for which the labels of the peers contain the
 * same information.
 */
export function renderRing(
  scene: Scene,
  { stage, active, isMerging }: RingOptions,
): SVGTemplateResult {
  // Longer lines first, so that a shorter one to the same peer stays visible on top.
  const replicas = scene.replicas.toSorted((a, b) => b.span - a.span);
  return svg`<g aria-hidden="true">
    <circle class="base" r=${show(stage.radiusPx)}></circle>
    ${renderZero(stage)} ${renderStrand(scene, isMerging)}
    ${scene.range === null ? nothing : svg`<path class="range" part="range" d=${scene.range}></path>`}
    ${repeat(
      scene.chords,
      shape => shape.to.ref.peer,
      shape => renderChord(shape, active),
    )}
    ${repeat(
      scene.pointers,
      ({ kind, from }) => `${kind} ${from.ref.peer}`,
      shape => renderPointer(shape, active),
    )}
    ${scene.transports.map(renderTransport)}
    ${replicas.map(renderLead)}
    ${scene.replicas.map(shape => renderPin(shape, stage))}
  </g>`;
}

/** Renders the mark where the circle of identifiers begins. */
function renderZero({ radiusPx, dotPx, fontPx }: Stage): SVGTemplateResult {
  const tick = `M0 ${show(-radiusPx + dotPx + 9)}V${show(-radiusPx + dotPx + 15)}`;
  return svg`<path class="zero" d=${tick}></path>
    <text class="zero-label" x="0" y=${show(-radiusPx + dotPx + 17 + fontPx)}>0</text>`;
}

/** Renders the circle of lost peers, which may have formed a ring of their own by now. */
function renderStrand({ strandPx }: Scene, isMerging: boolean): SVGTemplateResult | typeof nothing {
  if (strandPx === null) return nothing;
  const classes = { strand: true, merging: isMerging };
  return svg`<circle class=${classMap(classes)} part="strand" r=${show(strandPx)}></circle>`;
}

function renderChord(
  { to, path, arrow }: ChordShape,
  active: PeerId | undefined,
): SVGTemplateResult {
  const classes = {
    chord: true,
    finger: to.isFinger,
    merging: to.isMergedWith,
    unlinked: to.link === null,
    local: to.link !== null && transportOf(to.link) === 'local',
    tunnel: to.link?.kind === 'tunnel',
    relayed: to.link?.kind === 'relayed',
    opening: to.link?.state === 'opening',
    suspected: to.isSuspected,
    active: to.ref.peer === active,
  };
  return svg`<g class=${classMap(classes)} part=${to.isFinger ? 'finger' : 'link'}>
    <path class="line" d=${path}></path>
    ${arrow === null ? nothing : svg`<path class="head" d=${arrow}></path>`}
  </g>`;
}

function renderTransport({ transport, centre }: TransportTag): SVGTemplateResult {
  return svg`<text class="transport" part="transport" x=${show(centre.x)} y=${show(centre.y)}>${transport}</text>`;
}

function renderPointer(shape: PointerShape, active: PeerId | undefined): SVGTemplateResult {
  const { kind, from, isOdd, path, arrow } = shape;
  const classes = {
    pointer: true,
    [kind]: true,
    odd: isOdd,
    own: from.isSelf,
    active: from.ref.peer === active,
  };
  return svg`<g class=${classMap(classes)} part=${kind === 'succ' ? 'successor' : 'predecessor'}>
    <path class="line" d=${path}></path>
    ${arrow === null ? nothing : svg`<path class="head" d=${arrow}></path>`}
  </g>`;
}

function renderLead({ replica, lead, stem }: ReplicaShape): SVGTemplateResult {
  return svg`<g class="replica ${replica.state} ${colourOf(replica)}">
    <path class="line" d=${`M${at(stem.from)}L${at(stem.to)}`}></path>
    ${lead === null ? nothing : svg`<path class="line" d=${lead}></path>`}
  </g>`;
}

function renderPin({ replica, pin }: ReplicaShape, { pinPx }: Stage): SVGTemplateResult {
  const place = `translate(${show(pin.x)} ${show(pin.y)})`;
  return svg`<g class="replica ${replica.state} ${colourOf(replica)}" part="replica" transform=${place}>
    <circle class="pin" r=${show(pinPx)}></circle>
    <text class="pin-number">${replica.index + 1}</text>
  </g>`;
}

/** Renders departed peers, fading at their last places. */
export function renderGhosts(ghosts: readonly Ghost[], stage: Stage): SVGTemplateResult {
  return svg`<g aria-hidden="true">${repeat(
    ghosts,
    ({ peer }) => peer,
    ({ angle, outPx }) => {
      const { x, y } = pointAt(angle, stage.radiusPx + outPx);
      return svg`<g transform="translate(${show(x)} ${show(y)})">
        <circle class="ghost" r=${show(stage.dotPx)}></circle>
      </g>`;
    },
  )}</g>`;
}

/** Renders an empty circle when there is no ring to draw. */
export function renderEmpty({ radiusPx }: Stage, isSearching: boolean): SVGTemplateResult {
  return svg`<g aria-hidden="true">
    <circle class="base" r=${show(radiusPx)}></circle>
    ${isSearching ? svg`<path class="searching" d=${arcPath(0, TURN / 6, radiusPx)}></path>` : nothing}
  </g>`;
}
