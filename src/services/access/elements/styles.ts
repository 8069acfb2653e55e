import { css } from 'lit';

export const styles = css`
  :host {
    display: block;
    font-size: 0.9rem;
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
    gap: 0.4rem 0.5rem;
    align-items: center;
    padding-block: 0.3rem;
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
    margin-block-start: 0.4rem;
  }

  [part='link'],
  form.row {
    align-items: end;
  }

  .grow {
    flex: 1 1 8rem;
    min-inline-size: 0;
  }

  label {
    display: grid;
    gap: 0.15rem;
  }

  label > span,
  .muted {
    color: var(--_muted);
    font-size: 0.85rem;
  }

  select {
    min-block-size: 2.25rem;
    padding-inline: 0.4rem;
    border: 1px solid light-dark(#868f9c, #6b788c);
    border-radius: 0.5rem;
    background: var(--_surface);
    color: inherit;
    font: inherit;
  }

  li :is(button, select) {
    min-block-size: 1.75rem;
    padding-block: 0.1rem;
    font-size: 0.8rem;
  }

  [part='people'] > li,
  [part='invitations'] > li {
    border-block-end: 1px solid var(--_line);
  }

  li ul {
    padding-inline-start: 1rem;
  }

  summary {
    inline-size: fit-content;
    margin-block-end: 0.3rem;
    cursor: pointer;
  }

  .danger {
    border-color: currentColor;
    color: var(--_suspect);
  }

  .notice {
    margin-block: 0.5rem;
    padding-inline-start: 0.75rem;
    border-inline-start: 3px solid var(--_suspect);
  }
`;
