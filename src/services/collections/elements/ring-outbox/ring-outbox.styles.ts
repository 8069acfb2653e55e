import { css } from 'lit';

export const styles = css`
  :host {
    display: block;
    line-height: 1.45;
    overflow-wrap: anywhere;
  }

  p,
  ul {
    margin: 0;
    padding: 0;
    list-style: none;
  }

  .line {
    display: flex;
    flex-wrap: wrap;
    gap: 0.1em 0.75em;
    align-items: baseline;
  }

  .status {
    font-weight: 600;
  }

  .status::before {
    display: inline-block;
    box-sizing: border-box;
    inline-size: 0.65em;
    block-size: 0.65em;
    margin-inline-end: 0.5em;
    border: 2px solid var(--_merge);
    border-radius: 50%;
    content: '';
  }

  .status.online::before {
    border-color: var(--_peer);
    background: var(--_peer);
    forced-color-adjust: none;
  }

  .status.rejected::before {
    border-color: var(--_suspect);
  }

  .muted,
  summary {
    color: var(--_muted);
  }

  summary {
    inline-size: fit-content;
    margin-block: 0.2em;
    padding-block: 0.15em;
    cursor: pointer;
  }

  details li {
    padding-inline-start: 1em;
  }

  .notice {
    display: flex;
    flex-wrap: wrap;
    gap: 0.25em 0.75em;
    align-items: center;
    justify-content: space-between;
    max-inline-size: 44em;
    margin-block-start: 0.5em;
    padding-inline-start: 0.75em;
    border-inline-start: 3px solid var(--_suspect);
  }

  .notice > span {
    flex: 1 1 14em;
  }

  .notice > .buttons {
    display: flex;
    flex: initial;
    flex-wrap: wrap;
    gap: inherit;
  }

  small {
    display: block;
    color: var(--_muted);
    font-size: inherit;
  }

  button {
    min-block-size: 2.15em;
    padding: 0.1em 0.7em;
    font-size: 0.9em;
  }

  .notice > span button {
    margin-block: 0.25em;
  }
`;
