import { css } from 'lit';

export const styles = css`
  :host {
    display: block;
    position: relative;
    line-height: 1.45;
    overflow-wrap: anywhere;
  }

  p,
  ol {
    margin: 0;
    padding: 0;
    list-style: none;
  }

  li {
    display: flex;
    flex-wrap: wrap;
    gap: 0.25em 1em;
    align-items: center;
    justify-content: space-between;
    padding-block: 0.6em;
    border-block-end: 1px solid var(--_line);
  }

  li:last-child {
    border: none;
  }

  .text {
    flex: 1 1 12em;
    min-inline-size: 0;
  }

  small,
  .byline,
  .dropped,
  .state {
    color: var(--_muted);
    font-size: 0.9em;
  }

  small {
    display: block;
  }

  .byline b {
    color: var(--_ink);
    font-weight: 600;
  }

  .state {
    font-style: italic;
  }

  .notice {
    flex-basis: 100%;
    margin-block-start: 0.25em;
    padding-inline-start: 0.75em;
    border-inline-start: 3px solid var(--_suspect);
  }

  button {
    min-block-size: 2.15em;
    padding: 0.1em 0.7em;
    font-size: 0.9em;
  }

  button[aria-disabled='true'] {
    cursor: progress;
  }

  ol + .dropped {
    padding-block-start: 0.6em;
    border-block-start: 1px solid var(--_line);
  }

  ol + button {
    margin-block-start: 0.5em;
  }
`;
