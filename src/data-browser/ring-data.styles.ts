import { css } from 'lit';

export const styles = css`
  :host {
    display: grid;
    grid-template-columns: minmax(0, 1fr);
    gap: 0.75rem;
  }
  :host([hidden]) {
    display: none;
  }
  p {
    margin: 0;
    overflow-wrap: anywhere;
  }
  form,
  .buttons {
    display: flex;
    flex-wrap: wrap;
    gap: 0.5rem;
    align-items: end;
  }
  label {
    flex: 1 1 12rem;
    max-inline-size: 48rem;
  }
  label:has(input) {
    max-inline-size: 18rem;
  }
  textarea,
  table {
    font: 0.85em/1.5 var(--_mono);
  }
  .muted {
    color: var(--_muted);
    font-size: 0.875em;
  }
  [role='alert'] {
    color: var(--_suspect);
  }
  button[aria-pressed='true'] {
    border-color: var(--_peer);
    background: var(--_tint);
  }
  .rows {
    max-block-size: 26rem;
    overflow: auto;
    border: 1px solid var(--_line);
    border-radius: 0.5rem;
  }
  table {
    inline-size: 100%;
    border-collapse: collapse;
  }
  th,
  td {
    padding: 0.3rem 0.6rem;
    text-align: start;
    white-space: nowrap;
  }
  th {
    position: sticky;
    inset-block-start: 0;
    background: var(--_tint);
  }
  td {
    border-block-start: 1px solid var(--_line);
  }
`;
