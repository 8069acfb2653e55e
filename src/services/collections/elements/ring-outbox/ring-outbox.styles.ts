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

  .line {
    display: flex;
    flex-wrap: wrap;
    gap: 0.1rem 0.75rem;
    align-items: baseline;
  }

  .status {
    font-weight: 600;
  }

  .status::before {
    display: inline-block;
    box-sizing: border-box;
    inline-size: 0.65rem;
    block-size: 0.65rem;
    margin-inline-end: 0.5rem;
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
    margin-block: 0.2rem;
    padding-block: 0.15rem;
    cursor: pointer;
  }

  details li {
    padding-inline-start: 1rem;
  }

  .notice {
    display: flex;
    flex-wrap: wrap;
    gap: 0.25rem 0.75rem;
    align-items: center;
    justify-content: space-between;
    max-inline-size: 44rem;
    margin-block-start: 0.5rem;
    padding-inline-start: 0.75rem;
    border-inline-start: 3px solid var(--_suspect);
  }

  .notice > span {
    flex: 1 1 14rem;
  }

  small {
    display: block;
    color: var(--_muted);
    font-size: inherit;
  }

  button {
    min-block-size: 1.75rem;
    padding: 0.1rem 0.7rem;
    font-size: 0.8rem;
  }

  .notice > span button {
    margin-block: 0.25rem;
  }
`;
