import { nothing, svg, type SVGTemplateResult } from 'lit';
import { classMap } from 'lit/directives/class-map.js';
import { arcPath, show, TURN } from '../ring-view/circle.ts';
import type { PlacedLabel } from '../ring-view/labels.ts';
import { colourOf } from '../ring-view/model.ts';
import type { Stage } from '../ring-view/stage.ts';
import { rolesOf, type ActorShape, type CommitScene, type FlightShape } from './commit-scene.ts';

/** What the peers in the drawing do, in plain words. */
export const PART_TEXTS = {
  manager: 'asks for the commit',
  participant: 'has a replica, and votes',
  gone: 'gone',
} as const;

/** Renders the ring, the messages of one phase, and the peers that take part in the commit. */
export function renderCommit(scene: CommitScene, stage: Stage): SVGTemplateResult {
  return svg`<circle class="base" r=${show(stage.radiusPx)}></circle>
    ${scene.others.map(
      ({ x, y }) => svg`<circle class="other" cx=${show(x)} cy=${show(y)} r="2.5"></circle>`,
    )}
    ${scene.flights.map(renderFlight)}
    ${scene.actors.map(renderActor)}
    ${scene.labels.map(label => renderLabel(label, stage))}`;
}

function renderFlight({ kind, isRefusal, path, head, arrow }: FlightShape): SVGTemplateResult {
  const classes = { flight: true, [kind]: true, refusal: isRefusal };
  return svg`<g class=${classMap(classes)} part="message">
    ${path === null ? nothing : svg`<path class="line" d=${path}></path>`}
    ${
      arrow === null
        ? svg`<circle class="head" cx=${show(head.x)} cy=${show(head.y)} r="4"></circle>`
        : svg`<path class="head" d=${arrow}></path>`
    }
  </g>`;
}

function renderActor(actor: ActorShape): SVGTemplateResult {
  const { isManager, isReplicatedManager, items, state, centre, radius } = actor;
  const classes = {
    actor: true,
    manager: isManager,
    replicated: isReplicatedManager,
    gone: actor.isGone,
  };
  const span = TURN / items.length;
  const gap = items.length === 1 ? 0 : 0.3;
  return svg`<g
    class=${classMap(classes)}
    part="peer"
    data-peer=${actor.peer}
    transform="translate(${show(centre.x)} ${show(centre.y)})"
  >
    <circle class="halo" r=${show(radius + 5)}></circle>
    <circle class="dot" r=${show(radius)}></circle>
    ${isReplicatedManager ? svg`<circle class="eye" r=${show(radius * 0.4)}></circle>` : nothing}
    ${items.map((item, i) => {
      const path = arcPath(i * span + gap / 2, span - gap, radius + 4);
      return svg`<path class="held ${state} ${colourOf({ index: item })}" d=${path}></path>`;
    })}
  </g>`;
}

function renderLabel(
  { subject, lines, centre }: PlacedLabel<ActorShape>,
  { fontPx }: Stage,
): SVGTemplateResult {
  const linePx = fontPx * 1.25;
  const top = centre.y - ((lines.length - 1) * linePx) / 2;
  const classes = { label: true, self: subject.isManager, gone: subject.isGone };
  return svg`<text class=${classMap(classes)} part="label" font-size=${fontPx}>
    ${lines.map(
      (line, index) =>
        svg`<tspan class=${line === rolesOf(subject) ? 'role' : 'name'} x=${show(centre.x)} y=${show(top + index * linePx)}>${line}</tspan>`,
    )}
  </text>`;
}

/** Describes the part of each peer. */
export function describeCast({ actors }: CommitScene): string {
  const describe = (actor: ActorShape): string => {
    const part = actor.isManager ? PART_TEXTS.manager : PART_TEXTS.participant;
    const gone = actor.isGone ? `, ${PART_TEXTS.gone}` : '';
    return `${actor.isSelf ? 'you' : actor.name}: ${part}${gone}`;
  };
  return actors.map(describe).join('; ');
}
