import { html, nothing, type TemplateResult } from 'lit';
import { guard } from 'lit/directives/guard.js';
import { repeat } from 'lit/directives/repeat.js';
import { formatSize } from '../../../kit/words.ts';
import type { FileId } from '../../../services/files/index.ts';
import type { Entry, TrashEntry } from '../types.ts';
import type { Arrangement, SortField } from './arrangement.ts';
import type { Safety } from './status-controller.ts';
import { formatTime } from './words.ts';

const ICONS = {
  folder:
    'M2 5.5A1.5 1.5 0 0 1 3.5 4H8l2 2h6.5A1.5 1.5 0 0 1 18 7.5v7a1.5 1.5 0 0 1-1.5 1.5h-13A1.5 1.5 0 0 1 2 14.5z',
  file: 'M5 2.5h6.5l4 4v11H5zM11.5 2.5v4h4',
  more: 'M4 10h.01M10 10h.01M16 10h.01',
} as const;

export function icon(name: keyof typeof ICONS): TemplateResult {
  return html`<svg class=${name} viewBox="0 0 20 20" aria-hidden="true">
    <path d=${ICONS[name]} />
  </svg>`;
}

/** The path as buttons. Each has its path in `data-folder`, which makes it a target for drops. */
export function renderCrumbs(
  root: string,
  path: string,
  go: (path: string) => void,
  extra?: string,
): TemplateResult {
  const names = path.split('/').filter(name => name !== '');
  const crumbs = [root, ...names].map((name, i) => {
    const folder = names.slice(0, i).join('/');
    const isCurrent = i === names.length && extra === undefined;
    return html`<li>
      <button
        data-folder=${folder}
        aria-current=${isCurrent ? 'location' : nothing}
        @click=${() => go(folder)}
      >
        <bdi>${name}</bdi>
      </button>
    </li>`;
  });
  return html`<ol class="crumbs" aria-label="Path">
    ${crumbs}${extra ? html`<li><span aria-current="location" tabindex="-1">${extra}</span></li>` : nothing}
  </ol>`;
}

export interface ListContext {
  readonly arrangement: Arrangement;
  thumbnailOf(entry: Entry): string | undefined;
  safetyOf(id: FileId): Safety | undefined;
  open(entry: Entry): void;
  showDetails(entry: Entry): void;
  onDragStart(event: DragEvent, entry: Entry): void;
}

export function renderEntries(entries: readonly Entry[], context: ListContext): TemplateResult {
  const row = (entry: Entry): unknown => {
    const safety = entry.kind === 'file' ? context.safetyOf(entry.file) : undefined;
    const isSelected = context.arrangement.isSelected(entry);
    return guard([entry, safety, isSelected, context.thumbnailOf(entry)], () =>
      renderEntry(entry, safety, context),
    );
  };
  return html`<table part="list" @keydown=${moveFocus}>
    <thead>
      <tr>
        ${renderHeading('Name', 'name', 'title', context.arrangement)}
        ${renderHeading('Size', 'size', 'size', context.arrangement)}
        ${renderHeading('Modified', 'modifiedAt', 'time', context.arrangement)}
        <th class="safety">Status</th>
        <th class="more"><span class="visually-hidden">Actions</span></th>
      </tr>
    </thead>
    <tbody>
      ${repeat(entries, ({ id }) => id, row)}
    </tbody>
  </table>`;
}

function renderHeading(
  label: string,
  field: SortField,
  style: string,
  arrangement: Arrangement,
): TemplateResult {
  const direction = arrangement.isDescending ? 'descending' : 'ascending';
  return html`<th class=${style} aria-sort=${field === arrangement.field ? direction : nothing}>
    <button @click=${() => arrangement.sortBy(field)}>${label}</button>
  </th>`;
}

/** A name that does not fit is cut before its extension. */
function renderName({ name, kind }: Entry): TemplateResult {
  const at = kind === 'file' ? name.search(/(?<=.)\.\w{1,8}$/) : -1;
  if (at < 0) return html`<bdi>${name}</bdi>`;
  // prettier-ignore
  return html`<bdi class="split"><span>${name.slice(0, at)}</span><span>${name.slice(at)}</span></bdi>`;
}

function renderEntry(
  entry: Entry,
  safety: Safety | undefined,
  context: ListContext,
): TemplateResult {
  const { arrangement } = context;
  const thumbnail = context.thumbnailOf(entry);
  const file = entry.kind === 'file' ? entry : undefined;
  return html`<tr
    data-file=${file?.file ?? nothing}
    data-folder=${file ? nothing : entry.path}
    draggable="true"
    @dragstart=${(event: DragEvent) => context.onDragStart(event, entry)}
  >
    <td>
      <div class="entry">
        <input
          type="checkbox"
          aria-label="Select ${entry.name}"
          .checked=${arrangement.isSelected(entry)}
          @change=${() => arrangement.toggle(entry)}
        />
        <button
          class="name"
          title=${entry.name}
          aria-label=${entry.name}
          @click=${() => context.open(entry)}
        >
          ${thumbnail ? html`<img src=${thumbnail} alt="" loading="lazy" draggable="false" />` : icon(entry.kind)}${renderName(entry)}
        </button>
      </div>
    </td>
    <td class="size">${file && formatSize(file.size)}</td>
    <td class="time">${file && formatTime(file.modifiedAt)}</td>
    <td class="safety" data-state=${safety?.state ?? nothing}>${safety?.text}</td>
    <td class="more">
      <button aria-label="Actions for ${entry.name}" @click=${() => context.showDetails(entry)}>
        ${icon('more')}
      </button>
    </td>
  </tr>`;
}

/** A long path wraps, at a slash if possible. It is never cut, because any part may be what tells two entries apart. */
function renderPath(path: string): TemplateResult {
  return html`<bdi>${path.split(/(?<=\/)/).map(part => html`${part}<wbr />`)}</bdi>`;
}

export function renderTrash(
  entries: readonly TrashEntry[],
  undelete: (entry: TrashEntry) => void,
): TemplateResult {
  const row = (entry: TrashEntry): TemplateResult =>
    html`<tr>
      <td>
        <span class="name">${icon(entry.kind)}${renderPath(entry.path)}</span>
      </td>
      <td class="time">${formatTime(entry.removedAt)}</td>
      <td class="undelete">
        <button aria-label="Restore ${entry.path}" @click=${() => undelete(entry)}>Restore</button>
      </td>
    </tr>`;
  return html`<table part="list" class="trash" @keydown=${moveFocus}>
    <thead>
      <tr>
        <th>Name</th>
        <th class="time">Deleted</th>
        <th class="undelete"><span class="visually-hidden">Actions</span></th>
      </tr>
    </thead>
    <tbody>
      ${repeat(entries, ({ id }) => id, row)}
    </tbody>
  </table>`;
}

/** The arrow keys, Home and End move between rows, within a column. */
function moveFocus(event: KeyboardEvent): void {
  const cell = (event.target as Element).closest('td');
  const row = cell?.closest('tr');
  if (!cell || !row) return;
  const rows: Readonly<Record<string, Element | null | undefined>> = {
    ArrowUp: row.previousElementSibling,
    ArrowDown: row.nextElementSibling,
    Home: row.parentElement?.firstElementChild,
    End: row.parentElement?.lastElementChild,
  };
  const button = rows[event.key]?.children[cell.cellIndex]?.querySelector('button');
  if (!button) return;
  event.preventDefault();
  button.focus();
}
