import { css } from 'lit';

/** Styles of the shapes in the drawing. */
export const drawing = css`
  /* The circle and the pointers along it. */
  path,
  circle {
    fill: none;
    vector-effect: non-scaling-stroke;
  }

  .base {
    stroke: var(--_line);
    stroke-width: 1.5;
  }

  .zero {
    stroke: var(--_muted);
    stroke-width: 1.25;
  }

  .zero-label,
  .pin-number,
  .transport,
  .label {
    text-anchor: middle;
    dominant-baseline: central;
  }

  .zero-label {
    fill: var(--_muted);
    font-size: 11px;
    dominant-baseline: auto;
  }

  .searching {
    stroke: var(--_peer);
    stroke-width: 3;
    stroke-linecap: round;
    animation: search 1.6s linear infinite;
  }

  .range {
    stroke: color-mix(
      in srgb,
      var(--tabring-self, var(--_own-self, var(--_self))) 26%,
      var(--_surface)
    );
    stroke-width: 9;
  }

  .line {
    stroke: var(--_colour);
    stroke-linecap: round;
    transition: opacity 0.2s;
  }

  .head {
    fill: var(--_colour);
    transition: opacity 0.2s;
  }

  .pointer {
    --_colour: var(--_peer);
  }

  .succ .line {
    stroke-width: 1.75;
  }

  .pointer.odd {
    --_colour: var(--_branch);
  }

  .succ.odd .line {
    stroke-dasharray: 6 4;
  }

  .pred {
    --_colour: var(--_muted);
  }

  .pred .line {
    stroke-width: 1;
    stroke-dasharray: 1 4;
  }

  .pointer.active .line {
    stroke-width: 3;
  }

  /* Links and fingers. */
  .chord {
    --_colour: var(--_muted);
  }

  .chord .line {
    stroke-width: 1.25;
    opacity: 0.7;
  }

  .chord.finger {
    --_colour: var(--_finger);
  }

  .chord.finger .line {
    stroke-width: 1.5;
    opacity: 0.8;
  }

  .chord.local .line {
    stroke-dasharray: 8 3 1 3;
  }

  .chord.tunnel .line {
    stroke-dasharray: 10 4 2 4;
  }

  .chord.relayed .line {
    stroke-dasharray: 14 5;
  }

  .transport {
    fill: var(--_muted);
    font-size: 10.5px;
    font-weight: 600;
    paint-order: stroke;
    stroke: var(--_surface);
    stroke-width: 5;
    stroke-linejoin: round;
    pointer-events: none;
  }

  .chord.unlinked .line {
    stroke-dasharray: 1 5;
  }

  .chord.opening .line {
    stroke-dasharray: 5 5;
  }

  .chord.suspected {
    --_colour: var(--_suspect);
  }

  .chord.suspected .line {
    stroke-dasharray: 2 5;
    opacity: 1;
  }

  .chord.merging {
    --_colour: var(--_merge);
  }

  .chord.merging .line {
    stroke-width: 2.5;
    stroke-dasharray: 7 5;
    opacity: 1;
    animation: march 0.6s linear infinite;
  }

  .strand {
    stroke: var(--_line);
    stroke-width: 1.5;
    stroke-dasharray: 2 5;
    transition: stroke 0.3s;
  }

  .strand.merging {
    stroke: var(--_merge);
  }

  .chord.active .line {
    stroke-width: 2.5;
    opacity: 1;
  }

  .with-key .chord:not(.active) {
    opacity: 0.5;
  }

  .with-key .pred:not(.active) {
    opacity: 0.4;
  }

  /* The peers. */
  .peer {
    --_colour: var(--tabring-peer, var(--_own, var(--_peer)));
    cursor: pointer;
    outline: none;
  }

  .peer.self {
    --_colour: var(--tabring-self, var(--_own, var(--_self)));
  }

  .body {
    transform-origin: 0 0;
    animation: appear 0.45s cubic-bezier(0.2, 1.4, 0.5, 1);
  }

  .halo,
  .eye {
    fill: var(--_surface);
  }

  .dot {
    fill: var(--_colour);
    stroke: var(--_colour);
    stroke-width: 1.5;
    transition:
      fill 0.2s,
      stroke 0.2s;
  }

  .with-key .peer:not(.self, .holder, .active, .suspected, .unconfirmed, .closed) .dot {
    fill: color-mix(in srgb, var(--_colour) 45%, var(--_surface));
  }

  .kept {
    fill: var(--_ink);
    stroke: var(--_ink);
    stroke-width: 1.5;
  }

  .kept.standby {
    fill: var(--_surface);
  }

  .closed .dot,
  .unconfirmed .dot {
    fill: var(--_surface);
  }

  .branch .dot {
    stroke: var(--_branch);
    stroke-width: 3;
  }

  .suspected .dot {
    fill: var(--_surface);
    stroke: var(--_suspect);
    stroke-width: 2;
    stroke-dasharray: 3 2.5;
  }

  .closed,
  .passive {
    --_colour: var(--_muted);
  }

  .passive .dot {
    stroke-dasharray: 2 2;
  }

  .cleared-mark {
    stroke: var(--_peer);
    stroke-width: 2.5;
    transform-origin: 0 0;
    animation: clear 2.5s ease-out;
  }

  .focus {
    stroke: transparent;
    stroke-width: 2.5;
  }

  .peer.active .focus {
    fill: color-mix(in srgb, var(--_colour) 20%, transparent);
  }

  .peer.pinned .focus {
    stroke: var(--_colour);
    stroke-width: 1.5;
  }

  .peer:focus-visible .focus {
    stroke: var(--_focus);
    stroke-width: 2.5;
  }

  .pulse {
    stroke: var(--_colour);
    stroke-width: 2;
    opacity: 0;
    transform-origin: 0 0;
  }

  /* Each frame of an animation paints the whole drawing again, so a tab that stays alone comes to rest. */
  .alone .pulse {
    animation: pulse 2.4s ease-out 3;
  }

  .ghost {
    fill: var(--_muted);
    transform-origin: 0 0;
    animation: vanish 0.45s ease-in forwards;
  }

  .label {
    fill: var(--_ink);
    paint-order: stroke;
    stroke: var(--_surface);
    stroke-width: 3;
    stroke-linejoin: round;
    pointer-events: none;
  }

  .label.closed {
    stroke: none;
    text-decoration: line-through;
  }

  .label.closed,
  .label.unconfirmed {
    fill: var(--_muted);
  }

  .label.suspected {
    fill: var(--_suspect);
  }

  .label.self,
  .label.active {
    font-weight: 700;
  }

  /* A peer that has left, is paused or is isolated. */
  .left .dot,
  .paused .dot,
  .isolated .peer:not(.self) .dot {
    fill: color-mix(in srgb, var(--_colour) 35%, var(--_surface));
    stroke: color-mix(in srgb, var(--_colour) 35%, var(--_surface));
  }

  .left .pointer,
  .paused .pointer,
  .isolated .pointer,
  .left .chord,
  .paused .chord,
  .isolated .chord {
    opacity: 0.4;
  }

  @media (forced-colors: active) {
    .peer {
      --_colour: var(--_peer);
    }

    .peer.self {
      --_colour: var(--_self);
    }
  }

  @keyframes search {
    to {
      transform: rotate(1turn);
    }
  }

  @keyframes march {
    to {
      stroke-dashoffset: -10;
    }
  }

  @keyframes appear {
    from {
      opacity: 0;
      transform: scale(0.2);
    }
  }

  @keyframes vanish {
    to {
      opacity: 0;
      transform: scale(0.2);
    }
  }

  @keyframes clear {
    from {
      stroke-width: 6;
      transform: scale(1.5);
    }
    60% {
      opacity: 1;
    }
    to {
      opacity: 0;
    }
  }

  @keyframes pulse {
    from {
      opacity: 0.7;
      transform: scale(1);
    }
    to {
      opacity: 0;
      transform: scale(3.2);
    }
  }

  @media (prefers-reduced-motion: reduce) {
    *,
    *::before {
      animation: none !important;
      transition: none !important;
    }

    .ghost {
      display: none;
    }

    .alone .pulse {
      opacity: 0.35;
      transform: scale(1.6);
    }
  }
`;
