import { css } from 'lit';

export const styles = css`
  ul {
    margin: 0;
    padding: 0;
    list-style: none;
  }

  li {
    display: grid;
    gap: 0.4rem 1.25rem;
    align-items: start;
    padding-block: 0.65rem;
    border-block-start: 1px solid var(--_line);
    overflow-wrap: anywhere;
  }

  li > .error {
    grid-column: 1 / -1;
  }

  @container (min-width: 32rem) {
    li {
      grid-template-columns: minmax(0, 1fr) 16rem;
    }
  }

  @container (min-width: 56rem) {
    li {
      grid-template-columns: 11rem minmax(0, 1fr) minmax(0, 1.2fr) 15rem;
    }
  }

  svg {
    display: block;
    inline-size: 100%;
    block-size: 2.75rem;
    border-radius: 0.3rem;
    background: var(--_tint);
  }

  li[data-featured] {
    grid-template-columns: minmax(0, 1fr);
  }

  [data-featured] svg {
    block-size: 8rem;
  }

  [data-featured] [part='decision'] {
    margin-block-start: 0.4rem;
    color: inherit;
    font-size: 1rem;
  }

  /* These inherit from the browser's own slot, not from the details element. */
  details > * {
    box-sizing: border-box;
  }

  summary {
    padding-block: 0.4rem;
    cursor: pointer;
  }

  .policy .unit {
    grid-column: 1 / -1;
    font-size: 0.8rem;
  }

  path {
    fill: none;
    stroke-width: 1.5;
    vector-effect: non-scaling-stroke;
  }

  .band {
    fill: var(--_peer);
    opacity: 0.2;
  }

  .value {
    stroke: var(--_ink);
  }

  .mark {
    stroke: var(--_finger);
    stroke-width: 2;
  }

  .mark.advice {
    stroke-dasharray: 3 3;
  }

  .mark.suspension,
  .mark.failure {
    stroke: var(--_suspect);
  }

  .chart p {
    display: flex;
    justify-content: space-between;
    font-variant-numeric: tabular-nums;
  }

  .chart b {
    color: var(--_ink);
  }

  .words {
    display: grid;
    gap: 0.2rem;
    font-size: 0.875rem;
  }

  .state {
    padding: 0 0.5rem 0.05rem;
    border: 1px solid;
    border-radius: 1rem;
    color: var(--_muted);
    font-weight: 600;
  }

  .resting {
    color: var(--_peer);
  }

  .acting,
  .settling {
    color: var(--_finger);
  }

  .held {
    color: var(--_merge);
  }

  .suspended {
    color: var(--_suspect);
  }

  .policy {
    display: grid;
    grid-template-columns: 1.3fr 1fr 1fr;
    gap: 0.4rem;
  }

  label {
    display: grid;
    gap: 0.15rem;
    min-inline-size: 0;
    font-size: 0.8rem;
  }

  select {
    color: inherit;
  }

  .policy input,
  select {
    inline-size: 100%;
    min-block-size: 2rem;
    padding: 0.2rem 0.4rem;
    border: 1px solid light-dark(#868f9c, #6b788c);
    border-radius: 0.5rem;
    background: var(--_surface);
    font: inherit;
    font-size: 0.875rem;
  }

  form {
    display: grid;
    grid-template-columns: minmax(0, 1fr);
    gap: 0.5rem;
    padding-block-start: 0.75rem;
    border-block-start: 1px solid var(--_line);
  }

  .buttons {
    display: flex;
    gap: 0.5rem;
  }
`;
