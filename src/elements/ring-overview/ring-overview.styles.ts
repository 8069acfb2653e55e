import { css } from 'lit';

export const styles = css`
  :host {
    container: ring-overview / inline-size;
  }

  .layout {
    align-items: start;
  }

  .picture {
    position: relative;
    min-inline-size: 0;
  }

  .stage {
    border-radius: 0.75rem;
    cursor: default;
    user-select: none;
    -webkit-user-select: none;
    -webkit-tap-highlight-color: transparent;
  }

  .stage:focus-visible {
    outline-offset: -2px;
  }

  canvas {
    display: block;
    max-inline-size: 100%;
  }

  .probe {
    position: absolute;
    visibility: hidden;
    font-family: var(--_mono);
  }

  .centre p {
    margin: 0;
    text-shadow:
      0 0 3px var(--_surface),
      0 0 3px var(--_surface),
      0 0 5px var(--_surface),
      0 0 8px var(--_surface);
  }

  .centre strong {
    display: block;
    font-size: clamp(1.4em, 7cqi, 2.6em);
    font-weight: 650;
    line-height: 1;
    letter-spacing: -0.03em;
    font-variant-numeric: tabular-nums;
  }

  .centre span {
    display: block;
    color: var(--_muted);
    font-size: 0.9em;
    font-variant-numeric: tabular-nums;
  }

  .centre .many {
    color: var(--_ink);
    font-weight: 650;
  }

  .centre .merge {
    color: var(--_merge);
    font-weight: 600;
  }

  .roles {
    margin-block-end: 0.4rem;
  }

  .hint {
    margin: 0;
    color: var(--_muted);
    font-size: 0.9em;
    text-wrap: pretty;
  }

  kbd {
    padding: 0 0.3em;
    border: 1px solid var(--_line);
    border-radius: 0.3em;
    font: 0.85em var(--_mono);
  }

  dd {
    overflow-wrap: anywhere;
  }

  .legend svg {
    overflow: visible;
  }

  .dot {
    fill: var(--_peer);
    stroke: var(--_peer);
    stroke-width: 1.75;
  }

  .dot.second {
    fill: var(--_focus);
    stroke: var(--_focus);
  }

  .suspect {
    fill: none;
    stroke: var(--_suspect);
    stroke-width: 2;
  }

  .dot.third {
    fill: var(--_self);
    stroke: var(--_self);
  }

  .dot.paused {
    fill: var(--_surface);
  }

  path,
  .cleared {
    fill: none;
    stroke: var(--_peer);
    stroke-width: 1.75;
  }

  path.branch {
    stroke: var(--_branch);
  }

  path.broken {
    stroke: var(--_suspect);
    stroke-dasharray: 3 3;
  }

  path.merge {
    stroke: var(--_merge);
    stroke-dasharray: 6 4;
  }

  path.finger {
    stroke: var(--_finger);
  }

  path.passive {
    stroke: var(--_muted);
    stroke-dasharray: 1 4;
  }

  @container ring-overview (inline-size >= 640px) {
    .layout {
      grid-template-columns: minmax(0, 1fr) 15rem;
    }
  }
`;
