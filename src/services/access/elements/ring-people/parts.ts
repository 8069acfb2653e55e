import { html, type TemplateResult } from 'lit';
import { keyed } from 'lit/directives/keyed.js';
import type { GroupLevel, Level } from '../../client/index.ts';
import type { Key, Words } from '../words.ts';

const LEVELS = ['reader', 'writer', 'admin'] as const;

type Fields = { readonly level: GroupLevel; readonly label?: string };

/** The texts of a removal: its button, its confirmation, and its result. */
export type Removal = Readonly<
  Record<'verb' | 'label' | 'warning' | 'confirmation' | 'result', Key>
>;

export const LEAVING: Removal = {
  verb: 'people.leave',
  label: 'people.leave',
  warning: 'people.leaveWarning',
  confirmation: 'people.leaveConfirm',
  result: 'people.left',
};

export const REMOVING: Removal = {
  verb: 'people.remove',
  label: 'people.removeLabel',
  warning: 'people.removeWarning',
  confirmation: 'people.removeConfirm',
  result: 'people.removed',
};

export const REMOVING_MEMBER: Removal = {
  ...REMOVING,
  warning: 'people.removeMemberWarning',
  confirmation: 'people.removeMemberConfirm',
};

export function renderName(
  name: string,
  level: Level,
  isSelf: boolean,
  words: Words,
): TemplateResult {
  const text = words.text(`level.${level}`);
  return html`<span class="grow"
    ><strong><bdi>${name}</bdi></strong>
    <span class="muted">${isSelf ? words.text('people.you', { level: text }) : text}</span></span
  >`;
}

export function renderSetLevel(name: string, level: Level, words: Words): TemplateResult {
  const levels = renderLevels(words.text('people.levelOf', { name }), level, words);
  return html`${keyed(level, levels)} <button>${words.text('people.setLevel')}</button>`;
}

export function onSubmit(work: (fields: Fields, form: HTMLFormElement) => Promise<void>) {
  return (event: SubmitEvent): void => {
    event.preventDefault();
    const form = event.target as HTMLFormElement;
    void work(Object.fromEntries(new FormData(form)) as Fields, form);
  };
}

export function renderLevels(label: string, selected: Level, words: Words): TemplateResult {
  const renderLevel = (level: GroupLevel): TemplateResult => {
    const text = words.text(`level.${level}`);
    return html`<option value=${level} ?selected=${level === selected}>${text}</option>`;
  };
  return html`<select name="level" aria-label=${label}>
    ${LEVELS.map(renderLevel)}
  </select>`;
}
