import { css } from 'lit';

export const styles = css`
  :host {
    display: block;
  }

  .error {
    display: flex;
    flex-wrap: wrap;
    gap: 0.75em 1.25em;
    align-items: center;
    margin-block-end: 1em;
    padding: 0.9em 1.1em;
    border: 1px solid var(--_suspect);
    border-inline-start-width: 4px;
    border-radius: 0.6em;
    background: color-mix(in srgb, var(--_suspect) 7%, var(--tabring-surface, transparent));
    line-height: 1.45;
    text-wrap: pretty;
  }

  .error > div {
    flex: 1 1 16em;
    min-inline-size: 0;
    overflow-wrap: anywhere;
  }

  .error strong,
  .error span {
    display: block;
  }

  .error small {
    display: block;
    margin-block-start: 0.25em;
    color: var(--_muted);
    font-size: 0.85em;
  }

  button {
    flex: none;
    max-inline-size: 100%;
    overflow-wrap: anywhere;
  }
`;
