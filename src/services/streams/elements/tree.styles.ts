import { css } from 'lit';

/** Nested lists, drawn as a tree that grows to the right. */
export const treeStyles = css`
  :host {
    display: block;
    --_branch-line: 1.5px solid var(--_edge, light-dark(#868f9c, #6b788c));
    --_gap: 0.7rem;
  }

  p {
    margin: 0;
    color: var(--_muted);
    font-size: 0.92em;
  }

  .drawing {
    max-block-size: 32rem;
    margin-block-start: 0.5rem;
    overflow: auto;
    font-size: 0.85em;
  }

  ul {
    flex: none;
    margin: 0;
    padding: 0;
    list-style: none;
  }

  li {
    position: relative;
    display: flex;
    align-items: center;
  }

  /* From a parent to the trunk, and from the trunk to each child. */
  li > ul {
    margin-inline-start: var(--_gap);
  }

  .node:not(:last-child)::after,
  li li > .node::before {
    content: '';
    position: absolute;
    inset-block-start: 50%;
    inline-size: var(--_gap);
    border-block-start: var(--_branch-line);
  }

  .node::after {
    inset-inline-start: calc(100% + 1px);
  }

  .node::before {
    inset-inline-end: calc(100% + 1px);
  }

  li li {
    padding-inline-start: var(--_gap);
  }

  li li:not(:only-child)::before {
    content: '';
    position: absolute;
    inset-block: 0;
    inset-inline-start: 0;
    border-inline-start: var(--_branch-line);
  }

  li li:first-child:not(:only-child)::before {
    inset-block-start: 50%;
  }

  li li:last-child:not(:only-child)::before {
    inset-block-end: 50%;
  }

  .node {
    position: relative;
    flex: none;
    min-inline-size: 8rem;
    margin-block: 0.2rem;
    padding: 0.25rem 0.6rem;
    border: 1px solid var(--_line);
    border-radius: 0.5rem;
    background: var(--_tint);
    line-height: 1.35;
    white-space: nowrap;
  }

  .node.self {
    border-color: var(--_self);
  }

  .node small {
    display: block;
    color: var(--_muted);
    font-size: 0.92em;
    font-variant-numeric: tabular-nums;
  }

  .node .reduced {
    color: var(--_merge);
    font-weight: 600;
  }
`;
