import { css } from 'lit';

export const errorStyles = css`
  .error {
    margin-block-start: 0.6rem;
    padding: 0.6rem 0.9rem;
    border-inline-start: 3px solid var(--_suspect);
    border-radius: 0.4rem;
    background: var(--_tint);
    font-size: 0.92em;
    overflow-wrap: anywhere;
  }

  .error small {
    display: block;
    color: var(--_muted);
  }
`;

/** The picture and the bar below it, in `<ring-broadcast>` and `<ring-watch>`. */
export const playerStyles = css`
  :host {
    display: block;
    max-inline-size: 60rem;
  }

  .stage {
    position: relative;
    aspect-ratio: 16 / 9;
    overflow: hidden;
    border-radius: 0.6rem;
    outline: 1px solid var(--_line);
    background: #10161f;
    color: #e9edf4;
  }

  .stage:fullscreen {
    border-radius: 0;
    outline: none;
  }

  video {
    position: absolute;
    inline-size: 100%;
    block-size: 100%;
  }

  .status {
    position: absolute;
    inset: 0;
    display: grid;
    place-content: center;
    margin: 0;
    padding: 1rem;
    /* Opaque, so that it hides the last picture. */
    background: #10161f;
    text-align: center;
    text-wrap: balance;
  }

  /* It stays in the page while empty, so that screen readers announce its next text. */
  .status.empty {
    opacity: 0;
    pointer-events: none;
  }

  .bar {
    display: flex;
    flex-wrap: wrap;
    gap: 0.5rem;
    align-items: center;
    margin-block-start: 0.6rem;
    font-size: 0.92em;
  }

  button[aria-pressed='true'] {
    border-color: var(--_peer);
    color: var(--_peer);
  }

  label {
    display: flex;
    gap: 0.4rem;
    align-items: center;
    min-block-size: 2.25rem;
    padding-inline: 0.25rem;
    cursor: pointer;
  }

  input[type='checkbox'] {
    inline-size: 1.1rem;
    min-block-size: 1.1rem;
    margin: 0;
    accent-color: var(--_peer);
  }

  .figures {
    min-block-size: 1.5em;
    margin: 0.4rem 0 0;
    color: var(--_muted);
    font-size: 0.85em;
    font-variant-numeric: tabular-nums;
  }

  .figures b {
    color: var(--_suspect);
  }
`;
