import { css } from 'lit';

export const styles = css`
  :host {
    display: block;
    overflow-wrap: anywhere;
  }

  ul,
  p {
    margin: 0;
    padding: 0;
  }

  ul,
  .all,
  .stack {
    display: grid;
    grid-template-columns: minmax(0, 1fr);
    gap: 0.75rem;
  }

  ul {
    gap: 0.5rem;
    list-style: none;
  }

  a,
  [part='question'] {
    padding: 0.75rem 1rem;
    border: 1px solid var(--_line);
    border-radius: 0.5rem;
  }

  a,
  .row {
    display: flex;
    flex-wrap: wrap;
    align-items: center;
    gap: 0.5rem;
  }

  a {
    color: inherit;
    text-decoration: none;
  }

  a:hover {
    border-color: currentColor;
  }

  a b {
    margin-inline-end: auto;
  }

  small {
    font-size: 0.875em;
  }

  .warning {
    color: var(--_merge);
  }

  form {
    display: grid;
    grid-template-columns: minmax(0, 1fr) auto;
    align-items: end;
    gap: 0.5rem;
  }

  label {
    display: grid;
    gap: 0.25rem;
  }

  form button {
    padding-block: 0.4rem;
  }

  /* The browser's own slot inside the details interrupts the inheritance. */
  details > * {
    box-sizing: border-box;
  }

  summary {
    padding-block: 0.4rem;
    cursor: pointer;
  }

  [part='question'] {
    border-color: var(--_merge);
  }

  [part='problem'] {
    padding-inline-start: 0.75em;
    border-inline-start: 0.25em solid var(--_merge);
  }

  [role='status']:not(:has(p)) {
    position: absolute;
  }

  button[aria-disabled='true'] {
    opacity: 0.7;
    cursor: progress;
  }

  /* Scanners need dark on light, whatever the page's colours are. */
  svg {
    inline-size: min(100%, 16rem);
    border-radius: 0.5rem;
    background: #fff;
    fill: #000;
    shape-rendering: crispEdges;
    forced-color-adjust: none;
  }
`;
