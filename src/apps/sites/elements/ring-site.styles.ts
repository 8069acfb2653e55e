import { css } from 'lit';

export const styles = css`
  :host {
    display: block;
    block-size: 30rem;
  }

  .layout {
    display: flex;
    flex-direction: column;
    block-size: 100%;
    overflow: hidden;
    border-radius: inherit;
    background: var(--_tint);
  }

  .notice {
    display: flex;
    flex-wrap: wrap;
    gap: 0.5rem 1rem;
    align-items: center;
    justify-content: space-between;
    padding: 0.5rem 0.85rem;
    border-block-end: 1px solid var(--_line);
    font-size: 0.9em;
  }

  .stage {
    position: relative;
    flex: 1;
  }

  iframe,
  .cover {
    position: absolute;
    inset: 0;
    inline-size: 100%;
    block-size: 100%;
  }

  /* A page that names no colours expects black on white. */
  iframe {
    border: 0;
    background: #fff;
    color-scheme: light;
  }

  .cover {
    display: grid;
    gap: 0.75rem;
    place-content: center;
    justify-items: center;
    padding: 1rem;
    background: var(--_tint);
    color: var(--_muted);
    text-align: center;
    overflow-wrap: anywhere;
  }

  .cover button {
    color: var(--_ink);
  }
`;
