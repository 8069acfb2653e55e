import { css } from 'lit';

export const styles = css`
  :host {
    display: block;
    line-height: 1.45;
    overflow-wrap: anywhere;
  }

  p {
    margin: 0;
  }

  .status {
    display: flex;
    gap: 0.5em;
    align-items: center;
    font-weight: 600;
  }

  .mark {
    flex: none;
    inline-size: 0.65em;
    block-size: 0.65em;
    border: 2px solid var(--_muted);
    border-radius: 50%;
  }

  .joined .mark,
  .alone .mark {
    border-color: var(--_peer);
    background: var(--_peer);
    forced-color-adjust: none;
  }

  .alone .mark,
  .blocked .mark {
    background: none;
  }

  .blocked .mark {
    border-color: var(--_merge);
  }

  .isolated .mark,
  .failed .mark,
  .left .mark {
    border-color: var(--_suspect);
  }

  .joining .mark {
    border-block-start-color: transparent;
    animation: turn 1s linear infinite;
  }

  .caveat {
    margin-block-start: 0.3em;
    color: var(--_muted);
    text-wrap: pretty;
  }

  .problem {
    display: flex;
    flex-wrap: wrap;
    gap: 0.25em 0.75em;
    align-items: flex-start;
    margin-block-start: 0.5em;
    padding-inline-start: 0.75em;
    border-inline-start: 3px solid var(--_suspect);
    text-wrap: pretty;
  }

  .problem > div {
    flex: 1 1 12em;
    min-inline-size: 0;
  }

  .waiting {
    max-inline-size: 40em;
    margin-block-start: 0.5em;
    padding-inline-start: 0.75em;
    border-inline-start: 3px solid var(--_merge);
    text-wrap: pretty;
  }

  .waiting progress {
    inline-size: 100%;
    accent-color: var(--_peer);
  }

  .waiting ul {
    margin: 0.3em 0 0;
    padding-inline-start: 1.1em;
  }

  .conflicts ul {
    padding: 0;
    list-style: none;
  }

  .conflicts li + li {
    margin-block-start: 0.75em;
  }

  .versions {
    display: grid;
    grid-template-columns: repeat(auto-fit, minmax(min(12em, 100%), 1fr));
    gap: 0.4em;
    margin-block-start: 0.2em;
  }

  .version {
    display: grid;
    grid-template-rows: auto 1fr auto;
    justify-items: start;
    padding: 0.4em 0.6em;
    border: 1px solid var(--_muted);
    border-radius: 0.4em;
  }

  summary {
    inline-size: fit-content;
    padding-block: 0.25em;
    color: var(--_muted);
    cursor: pointer;
  }

  details details,
  details > p + p {
    margin-block-start: 0.5em;
  }

  .name {
    font-weight: 600;
  }

  .base {
    margin-block: 0.2em;
  }

  .base strong {
    font-weight: normal;
  }

  .since {
    display: inline-block;
    color: var(--_muted);
  }

  .waiting button {
    margin-block-start: 0.5em;
  }

  [aria-disabled='true'] {
    color: var(--_muted);
    cursor: progress;
  }

  small {
    display: block;
    color: var(--_muted);
  }

  button {
    min-block-size: 2.15em;
    padding: 0.1em 0.7em;
    font-size: 0.9em;
  }

  @keyframes turn {
    to {
      rotate: 1turn;
    }
  }

  @media (prefers-reduced-motion: reduce) {
    .joining .mark {
      animation: none;
    }
  }
`;
