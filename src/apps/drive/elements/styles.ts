import { css } from 'lit';

export const sharedStyles = css`
  [hidden] {
    display: none;
  }
  .buttons {
    display: flex;
    flex-wrap: wrap;
    gap: 0.5rem;
    font-size: 0.92em;
  }
  button.danger {
    color: var(--_suspect);
  }
  .error {
    margin: 0.6rem 0 0;
    padding: 0.5rem 0.9rem;
    border-inline-start: 3px solid var(--_suspect);
    border-radius: 0.4rem;
    background: var(--_tint);
    font-size: 0.92em;
    overflow-wrap: anywhere;
  }
  svg {
    flex: none;
    inline-size: 1.25rem;
    block-size: 1.25rem;
    fill: none;
    stroke: var(--_muted);
    stroke-width: 1.3;
    stroke-linecap: round;
    stroke-linejoin: round;
  }
  svg.folder {
    fill: color-mix(in srgb, var(--_peer) 22%, transparent);
    stroke: var(--_peer);
  }
  svg.more {
    stroke-width: 3;
  }
  .name,
  button.name {
    display: flex;
    gap: 0.6rem;
    align-items: center;
    inline-size: 100%;
    min-block-size: 2.5rem;
    padding: 0 0.5rem;
    border: 0;
    background: none;
    font-weight: 450;
    text-align: start;
    outline-offset: -2px;
  }
  .name bdi,
  .crumbs bdi {
    overflow: hidden;
    text-overflow: ellipsis;
    white-space: nowrap;
  }
  button.name:hover bdi {
    text-decoration: underline;
  }
  .crumbs {
    display: flex;
    flex-wrap: wrap;
    align-items: center;
    min-inline-size: 0;
    margin: 0;
    padding: 0;
    list-style: none;
  }
  .crumbs li {
    display: flex;
    align-items: center;
    max-inline-size: min(100%, 16rem);
  }
  .crumbs li + li::before {
    content: '/' / '';
    color: var(--_muted);
  }
  .crumbs :is(button, span) {
    display: flex;
    align-items: center;
    min-inline-size: 0;
    min-block-size: 2.25rem;
    padding: 0.2rem 0.5rem;
    border: 1px solid transparent;
    border-radius: 0.5rem;
    background: none;
    color: var(--_muted);
  }
  .crumbs :is(button, span)[aria-current] {
    color: inherit;
    font-weight: 650;
  }
`;

export const listStyles = css`
  :host {
    display: block;
    container-type: inline-size;
  }
  .drive {
    border-radius: 0.6rem;
  }
  [data-drop] {
    outline: 2px dashed var(--_peer);
    outline-offset: -2px;
    background: color-mix(in srgb, var(--_peer) 8%, transparent);
  }
  .toolbar {
    display: flex;
    flex-wrap: wrap;
    gap: 0.5rem 1rem;
    align-items: center;
    justify-content: space-between;
    margin-block-end: 0.75rem;
  }
  .toolbar .buttons,
  .tools {
    flex-wrap: nowrap;
    min-inline-size: 0;
    white-space: nowrap;
  }
  /* The padding keeps the focus indicator inside the scrolling row. */
  .toolbar .buttons {
    margin: -4px;
    padding: 4px;
    overflow-x: auto;
  }
  .toolbar .buttons button {
    flex: none;
  }
  .tools input {
    flex: 0 1 16rem;
    min-inline-size: 0;
  }
  .entry {
    display: flex;
    gap: 0.25rem;
    align-items: center;
  }
  .entry input {
    flex: none;
    inline-size: 1rem;
    min-block-size: 0;
    margin: 0.5rem;
    accent-color: var(--_peer);
  }
  tr:has(:checked) {
    background: var(--_tint);
  }
  .entry .name {
    min-inline-size: 0;
  }
  .name img {
    flex: none;
    inline-size: 1.75rem;
    block-size: 1.75rem;
    margin-inline: -0.375rem -0.125rem;
    border-radius: 0.25rem;
    object-fit: cover;
  }
  .split {
    display: flex;
  }
  .split :first-child {
    overflow: hidden;
    text-overflow: ellipsis;
  }
  th button {
    padding: 0;
    border: 0;
    background: none;
    color: inherit;
  }
  [aria-sort='ascending'] button::after {
    content: ' ↑' / '';
  }
  [aria-sort='descending'] button::after {
    content: ' ↓' / '';
  }
  .empty {
    display: grid;
    gap: 0.25rem;
    place-content: center;
    min-block-size: 14rem;
    margin: 0;
    padding: 1rem;
    border: 1px dashed var(--_muted);
    border-radius: 0.6rem;
    color: var(--_muted);
    text-align: center;
  }
  .empty b {
    color: var(--_ink);
    font-weight: 600;
  }
  table {
    inline-size: 100%;
    border-collapse: collapse;
    table-layout: fixed;
  }
  tr {
    border-block-end: 1px solid var(--_line);
  }
  tbody tr:hover {
    background: var(--_tint);
  }
  th,
  td {
    padding: 0.3rem 0.5rem;
    text-align: start;
  }
  th,
  .size,
  .time,
  .safety {
    color: var(--_muted);
    font-size: 0.85em;
    font-variant-numeric: tabular-nums;
    white-space: nowrap;
  }
  th {
    font-weight: 550;
  }
  td:first-child,
  td.more {
    padding: 0;
  }
  .size {
    inline-size: 6rem;
    padding-inline-end: 1.25rem;
    text-align: end;
  }
  .time {
    inline-size: 12rem;
  }
  .safety {
    inline-size: 12.5rem;
  }
  th.more {
    inline-size: 2.5rem;
  }
  .undelete {
    inline-size: 6.5rem;
    text-align: end;
  }
  .trash .name {
    box-sizing: border-box;
    padding-block: 0.6rem;
  }
  .trash .name bdi {
    white-space: normal;
    overflow-wrap: anywhere;
  }
  td.more button {
    display: grid;
    place-content: center;
    inline-size: 2.5rem;
    padding: 0;
    border-color: transparent;
    background: none;
  }
  [data-state]::before {
    content: '';
    display: inline-block;
    inline-size: 0.5rem;
    block-size: 0.5rem;
    margin-inline-end: 0.45rem;
    border-radius: 50%;
    background: var(--_merge);
  }
  [data-state='kept']::before {
    background: var(--_peer);
  }
  :is([data-state='away'], [data-state='lost'])::before {
    background: var(--_suspect);
  }
  .pages {
    justify-content: center;
    margin-block-start: 0.75rem;
  }

  /* Stays in sight below a long list. */
  .activity {
    position: sticky;
    inset-block-end: 0;
    max-block-size: 50vh;
    overflow-y: auto;
    background: var(--_surface);
    font-size: 0.92em;
  }
  .job,
  .notice {
    display: flex;
    gap: 0.75rem;
    align-items: center;
    padding: 0.4rem 0.5rem;
    overflow-wrap: anywhere;
  }
  .notice:has(p:empty) {
    padding: 0;
  }
  .notice p {
    margin: 0;
  }
  .activity button {
    flex: none;
  }
  progress {
    flex: 0 1 10rem;
    min-inline-size: 3rem;
    accent-color: var(--_peer);
  }
  tbody button {
    scroll-margin-block: 4rem;
  }

  @container (max-width: 48rem) {
    /* In the trash, only the time tells entries of one path apart. */
    :where(table:not(.trash)) .time {
      display: none;
    }
  }

  /* Two lines for each file: its name, then its size and status, or when it was deleted. */
  @container (max-width: 34rem) {
    thead tr {
      display: flex;
    }
    thead th:is(.size, .time) {
      display: block;
      inline-size: auto;
    }
    th:is(.safety, .more) {
      display: none;
    }
    table,
    thead,
    tbody {
      display: block;
    }
    tr {
      display: grid;
      grid-template-columns: auto minmax(0, 1fr) auto;
      align-items: center;
    }
    td:first-child {
      grid-column: span 2;
      min-inline-size: 0;
    }
    td.more,
    td.undelete {
      grid-area: 1 / 3 / span 2;
      inline-size: auto;
    }
    td.size,
    td.time,
    td.safety {
      inline-size: auto;
      margin-block-start: -0.5rem;
      padding-block: 0 0.4rem;
    }
    td.size {
      padding-inline: 4.6rem 0.25rem;
    }
    td.time {
      grid-column: span 2;
      padding-inline-start: 2.35rem;
      white-space: normal;
    }
    [data-folder] :is(.size, .safety) {
      display: none;
    }
  }
`;

export const dialogStyles = css`
  dialog {
    box-sizing: border-box;
    inline-size: min(32rem, 100% - 1.5rem);
    max-inline-size: none;
    padding: clamp(1rem, 4vw, 1.5rem);
    border: 1px solid var(--_line);
    border-radius: 0.9rem;
    background: var(--_surface);
    color: inherit;
  }
  dialog.wide {
    inline-size: min(50rem, 100% - 1.5rem);
  }
  dialog::backdrop {
    background: rgb(10 14 20 / 0.6);
  }
  .head {
    display: flex;
    gap: 1rem;
    align-items: start;
    justify-content: space-between;
    margin-block-end: 1rem;
  }
  .head button {
    font-size: 0.92em;
  }
  h2 {
    margin: 0.25rem 0 0;
    outline: none;
    font-size: 1.15em;
    overflow-wrap: anywhere;
  }
  h2:focus-visible {
    outline: none;
  }
  h3 {
    margin: 1.25rem 0 0.25rem;
    font-size: 0.95em;
  }
  .facts {
    margin: 0.5rem 0 0.75rem;
    color: var(--_muted);
    font-size: 0.85em;
  }
  a.button {
    display: flex;
    align-items: center;
    padding: 0.3rem 0.85rem;
    border: 1px solid var(--_line);
    border-radius: 0.5rem;
    color: inherit;
    font-weight: 550;
    text-decoration: none;
  }
  a.button:hover {
    border-color: currentColor;
  }
  form {
    display: flex;
    gap: 0.5rem;
    align-items: end;
  }
  label {
    flex: 1;
  }
  ul {
    margin: 0;
    padding: 0;
    list-style: none;
    font-size: 0.92em;
  }
  ul:not(.targets) li {
    display: flex;
    gap: 1rem;
    align-items: center;
    justify-content: space-between;
    padding-block: 0.2rem;
  }
  .targets {
    block-size: 13rem;
    margin-block: 0.25rem 0.75rem;
    overflow-y: auto;
    border: 1px solid var(--_line);
    border-radius: 0.5rem;
  }
  .targets .facts {
    margin: 0.75rem;
  }
`;
