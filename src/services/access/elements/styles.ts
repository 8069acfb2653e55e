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

  .row {
    display: flex;
    flex-wrap: wrap;
    gap: 0.4em 0.5em;
    align-items: center;
    padding-block: 0.3em;
  }

  fieldset {
    min-inline-size: 0;
    margin: 0;
    padding: 0;
    border: 0;
  }

  small {
    display: block;
  }

  button[aria-disabled='true'] {
    cursor: progress;
    filter: grayscale(1);
  }

  .question {
    flex-basis: 100%;
  }

  [part='status'] + .row,
  [part='invite'] {
    margin-block-start: 0.4em;
  }

  [part='link'],
  form.row {
    align-items: end;
  }

  .grow {
    flex: 1 1 8em;
    min-inline-size: 0;
  }

  label {
    display: grid;
    gap: 0.15em;
  }

  label > span,
  .muted {
    color: var(--_muted);
    font-size: 0.95em;
  }

  select {
    max-inline-size: 100%;
    min-block-size: 2.25rem;
    padding-inline: 0.4em;
    border: 1px solid light-dark(#868f9c, #6b788c);
    border-radius: 0.5em;
    background: var(--_surface);
    color: inherit;
    font: inherit;
  }

  li :is(button, select) {
    min-block-size: 2.15em;
    padding-block: 0.1em;
    font-size: 0.9em;
  }

  [part='people'] > li,
  [part='invitations'] > li {
    border-block-end: 1px solid var(--_line);
  }

  li ul {
    padding-inline-start: 1em;
  }

  summary {
    inline-size: fit-content;
    margin-block-end: 0.3em;
    cursor: pointer;
  }

  .danger {
    border-color: currentColor;
    color: var(--_suspect);
  }

  .notice {
    margin-block: 0.5em;
    padding-inline-start: 0.75em;
    border-inline-start: 3px solid var(--_suspect);
  }
`;
