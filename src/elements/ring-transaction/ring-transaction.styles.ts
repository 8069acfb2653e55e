import { css } from 'lit';

export const styles = css`
  :host {
    container: ring-transaction / inline-size;
  }

  .stage {
    position: relative;
  }

  path,
  circle {
    fill: none;
  }

  .base {
    stroke: var(--_line);
    stroke-width: 1.5;
  }

  .other {
    fill: color-mix(in srgb, var(--_muted) 55%, var(--_surface));
  }

  /* A message has the colour of its sender's role. */
  .flight,
  .phase {
    --_colour: var(--_self);
  }

  .vote {
    --_colour: var(--_peer);
  }

  .accepted {
    --_colour: var(--_finger);
  }

  .acknowledged {
    --_colour: var(--_muted);
  }

  .flight .line {
    stroke: var(--_colour);
    stroke-width: 1.75;
    stroke-linecap: round;
  }

  .flight .head {
    fill: var(--_colour);
  }

  .flight.refusal {
    --_colour: var(--_suspect);
  }

  .refusal .line {
    stroke-dasharray: 6 4;
  }

  .actor,
  .legend li {
    --_role: var(--_peer);
  }

  .technical .actor.replicated:not(.manager, .gone),
  .legend .replicated {
    --_role: var(--_finger);
  }

  .actor.manager,
  .legend .manager {
    --_role: var(--_self);
  }

  .actor.gone,
  .legend .gone {
    --_role: var(--_muted);
  }

  .sample::before {
    content: '';
    box-sizing: border-box;
    inline-size: 0.8em;
    block-size: 0.8em;
    border: 1.5px solid var(--_role);
    border-radius: 50%;
    background: var(--_role);
  }

  .sample.gone::before {
    background: none;
  }

  summary {
    inline-size: fit-content;
    padding-block: 0.2rem;
    color: var(--_muted);
    font-size: 0.9em;
    cursor: pointer;
  }

  .stage .legend {
    justify-content: center;
  }

  .legend b {
    color: var(--_role);
    font-family: var(--_mono);
  }

  .halo,
  .eye {
    fill: var(--_surface);
  }

  .dot {
    fill: var(--_role);
  }

  .layout:not(.technical) .eye {
    display: none;
  }

  .gone .dot {
    fill: var(--_surface);
    stroke: var(--_role);
    stroke-width: 1.5;
  }

  .gone .held {
    display: none;
  }

  .held {
    transition: stroke-width 0.2s;
  }

  .held.idle {
    stroke: color-mix(in srgb, var(--_colour) 35%, var(--_surface));
    stroke-width: 2;
  }

  .held.locked {
    stroke-width: 5;
  }

  .held.done {
    stroke-width: 2;
  }

  .label {
    fill: var(--_muted);
    text-anchor: middle;
    dominant-baseline: central;
  }

  .label .name {
    fill: var(--_ink);
    font-weight: 600;
  }

  .label.self .name {
    fill: var(--_self);
  }

  .label.gone .name {
    fill: var(--_muted);
    text-decoration: line-through;
  }

  /* Shown inside the circle. */
  .empty {
    grid-template-columns: calc(var(--_radius) * 1.6);
    place-content: center;
    margin: 0;
    text-wrap: balance;
  }

  .empty strong {
    font-size: 1.15em;
    font-weight: 650;
  }

  .empty span,
  .missing {
    color: var(--_muted);
    font-size: 0.9em;
  }

  .missing {
    margin: 0;
  }

  .aside {
    gap: 0.75rem;
  }

  .head {
    display: flex;
    flex-wrap: wrap;
    gap: 0.25rem 1rem;
    align-items: center;
    justify-content: space-between;
  }

  .outcome {
    margin: 0;
    color: var(--_peer);
    font-size: 1.25em;
    font-weight: 650;
    letter-spacing: -0.01em;
  }

  .outcome.aborted {
    color: var(--_suspect);
  }

  .outcome span {
    color: var(--_muted);
    font-size: 0.72em;
    font-weight: 400;
    font-variant-numeric: tabular-nums;
    letter-spacing: 0;
  }

  .choice {
    display: flex;
    gap: 0.35rem;
    align-items: center;
    font-size: 0.85em;
  }

  .choice button {
    min-block-size: 2rem;
    padding: 0.15rem 0.65rem;
  }

  .number {
    min-inline-size: 5.5em;
    color: var(--_muted);
    font-variant-numeric: tabular-nums;
    text-align: center;
  }

  .follow {
    min-inline-size: 4.5rem;
  }

  .phases {
    display: grid;
    gap: 0.15rem;
    margin: 0;
    padding: 0;
    list-style: none;
  }

  .phase button {
    display: grid;
    grid-template-columns: 1fr auto;
    gap: 0 0.75rem;
    inline-size: 100%;
    min-block-size: 0;
    padding: 0.35rem 0.7rem;
    border: 0;
    border-inline-start: 3px solid color-mix(in srgb, var(--_colour) 30%, var(--_surface));
    border-radius: 0 0.4rem 0.4rem 0;
    background: none;
    text-align: start;
  }

  .phase.shown button {
    border-color: var(--_colour);
    background: var(--_tint);
  }

  .phase .title {
    font-weight: 600;
  }

  .phase .at {
    color: var(--_muted);
    font-size: 0.8em;
    font-weight: 400;
    font-variant-numeric: tabular-nums;
  }

  .phase .text {
    grid-column: 1 / -1;
    color: var(--_muted);
    font-size: 0.85em;
    font-weight: 400;
  }

  .items {
    display: flex;
    flex-wrap: wrap;
    gap: 0.25rem 1rem;
    margin: 0;
    padding: 0;
    font-size: 0.85em;
    list-style: none;
  }

  .items li {
    display: flex;
    gap: 0.4rem;
    align-items: center;
    min-inline-size: 0;
  }

  .items bdi {
    overflow: hidden;
    font-family: var(--_mono);
    text-overflow: ellipsis;
  }

  .swatch {
    flex: none;
    inline-size: 0.7rem;
    block-size: 0.7rem;
    border: 3px solid var(--_colour);
    border-radius: 50%;
  }

  .what {
    color: var(--_muted);
  }

  @container ring-transaction (inline-size >= 640px) {
    .layout {
      grid-template-columns: minmax(0, 1fr) minmax(17rem, 20rem);
    }
  }

  @media (prefers-reduced-motion: reduce) {
    .held {
      transition: none;
    }
  }
`;
