import { css } from 'lit';

/** Styles of a drawing, its legend, and the details of the selected peer beside or below it. */
export const stageStyles = css`
  :host {
    display: block;
    line-height: 1.45;
  }

  .layout {
    display: grid;
    gap: 1rem 1.75rem;
    align-items: center;
  }

  .stage {
    display: grid;
    justify-items: center;
    min-inline-size: 0;
    overflow: hidden;
  }

  svg.ring {
    display: block;
    max-inline-size: 100%;
    user-select: none;
    -webkit-user-select: none;
  }

  /* In the middle of the ring. */
  .centre {
    position: absolute;
    inset: 0;
    display: grid;
    place-items: center;
    text-align: center;
    pointer-events: none;
  }

  .aside {
    display: grid;
    gap: 1rem;
    min-inline-size: 0;
  }

  .legend {
    display: flex;
    flex-wrap: wrap;
    gap: 0.25rem 1rem;
    margin: 0;
    padding: 0;
    color: var(--_muted);
    font-size: 0.8em;
    list-style: none;
  }

  .legend li {
    display: flex;
    gap: 0.45rem;
    align-items: center;
  }
`;
