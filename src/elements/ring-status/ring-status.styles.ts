import { css } from 'lit';

export const styles = css`
  :host {
    display: block;
    font-size: 0.9rem;
    line-height: 1.45;
  }

  p {
    margin: 0;
  }

  .status {
    display: flex;
    gap: 0.5rem;
    align-items: center;
    font-weight: 600;
  }

  .mark {
    flex: none;
    inline-size: 0.65rem;
    block-size: 0.65rem;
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

  .blocked .mark,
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
    margin-block-start: 0.3rem;
    color: var(--_muted);
    text-wrap: pretty;
  }

  .problem {
    display: flex;
    gap: 0.75rem;
    align-items: flex-start;
    margin-block-start: 0.5rem;
    padding-inline-start: 0.75rem;
    border-inline-start: 3px solid var(--_suspect);
    text-wrap: pretty;
  }

  .problem > div {
    flex: 1;
    min-inline-size: 0;
    overflow-wrap: anywhere;
  }

  .waiting {
    max-inline-size: 40rem;
    margin-block-start: 0.5rem;
    padding-inline-start: 0.75rem;
    border-inline-start: 3px solid var(--_suspect);
    overflow-wrap: anywhere;
    text-wrap: pretty;
  }

  .waiting ul {
    margin: 0.3rem 0 0;
    padding-inline-start: 1.1rem;
  }

  .conflicts ul {
    padding: 0;
    list-style: none;
  }

  .conflicts li + li {
    margin-block-start: 0.75rem;
  }

  .versions {
    display: grid;
    grid-template-columns: repeat(auto-fit, minmax(min(12rem, 100%), 1fr));
    gap: 0.4rem;
    margin-block-start: 0.2rem;
  }

  .version {
    display: grid;
    grid-template-rows: auto 1fr auto;
    justify-items: start;
    padding: 0.4rem 0.6rem;
    border: 1px solid var(--_muted);
    border-radius: 0.4rem;
  }

  summary {
    inline-size: fit-content;
    padding-block: 0.15rem;
    color: var(--_muted);
    cursor: pointer;
  }

  .for-good {
    margin-block-start: 0.5rem;
  }

  .since {
    display: inline-block;
    color: var(--_muted);
  }

  .waiting button {
    margin-block-start: 0.5rem;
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
    min-block-size: 1.75rem;
    padding: 0.1rem 0.7rem;
    font-size: 0.8rem;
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
