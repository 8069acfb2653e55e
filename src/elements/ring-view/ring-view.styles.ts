import { css } from 'lit';

export const styles = css`
  :host {
    container: ring-view / inline-size;
  }

  .stage {
    position: relative;
  }

  svg.ring {
    overflow: visible;
    cursor: default;
    -webkit-tap-highlight-color: transparent;
  }

  .centre > * {
    max-inline-size: calc(var(--_radius) * 1.7);
    margin: 0;
    padding: calc(var(--_radius) * 0.1);
    border-radius: 50%;
    background: radial-gradient(closest-side, var(--_surface) 45%, transparent);
  }

  .count strong {
    display: block;
    font-size: clamp(2em, calc(var(--_radius) * 0.3), 4em);
    font-weight: 650;
    line-height: 1;
    letter-spacing: -0.03em;
    font-variant-numeric: tabular-nums;
  }

  .count span,
  .words span {
    color: var(--_muted);
  }

  .count .merge {
    display: block;
    color: var(--_merge);
    font-size: 0.85em;
    font-weight: 600;
    text-wrap: balance;
  }

  .words strong,
  .words span {
    display: block;
    text-wrap: balance;
  }

  .words strong {
    font-size: clamp(1.05em, calc(var(--_radius) * 0.11), 1.6em);
    font-weight: 650;
    letter-spacing: -0.01em;
    line-height: 1.25;
  }

  .words span {
    font-size: 0.92em;
    margin-block-start: 0.3rem;
  }

  ::slotted(*) {
    pointer-events: auto;
  }

  .title {
    color: var(--tabring-peer, var(--_own));
    line-height: 1.3;
  }

  .title.self {
    --_colour: var(--tabring-self, var(--_own));
    color: var(--_colour);
  }

  summary {
    inline-size: fit-content;
    padding-block: 0.2rem;
    color: var(--_muted);
    font-size: 0.9em;
    cursor: pointer;
  }

  .you {
    margin-inline-end: 0.4ch;
    padding: 0.15em 0.6em;
    border-radius: 1em;
    background: var(--_colour);
    /* The background is derived from the property color, which must therefore stay that of the page. */
    -webkit-text-fill-color: var(--_on-colour);
    font-size: 0.7em;
    font-weight: 650;
    line-height: 1.5;
    vertical-align: 0.15em;
  }

  .chips {
    display: flex;
    flex-wrap: wrap;
    gap: 0.25rem;
    margin: 0.2rem 0;
  }

  .chip {
    padding: 0 0.5em;
    border: 1px solid var(--_colour);
    border-radius: 1em;
    color: var(--_colour);
    font-size: 0.8em;
    font-weight: 600;
  }

  .id {
    color: var(--_muted);
    font: 0.89em/1.5 var(--_mono);
    overflow-wrap: anywhere;
  }

  .legend * {
    animation: none !important;
    opacity: 1 !important;
  }

  @container ring-view (inline-size >= 640px) {
    .layout {
      grid-template-columns: minmax(0, 1fr) 15rem;
    }
  }
`;
