import { html, type TemplateResult } from 'lit';
import { keyed } from 'lit/directives/keyed.js';
import type { GroupLevel, Level } from '../../client/index.ts';

const LEVELS = ['reader', 'writer', 'admin'] as const;

type Fields = { readonly level: GroupLevel; readonly label?: string };

/** The texts of a removal: its button, its confirmation, and its result. */
export type Removal = Readonly<
  Record<'verb' | 'label' | 'warning' | 'confirmation' | 'result', string>
>;

export const LEAVING: Removal = {
  verb: 'Leave',
  label: 'Leave',
  warning: 'You will need a new invitation.',
  confirmation: 'Leave the group',
  result: 'You have left the group.',
};

export function removing(
  name: string,
  warning = 'This cannot be undone.',
  confirmation = 'Remove for good',
): Removal {
  return {
    verb: 'Remove',
    label: `Remove ${name}`,
    warning,
    confirmation,
    result: `${name} was removed.`,
  };
}

export function renderName(name: string, level: Level, isSelf: boolean): TemplateResult {
  return html`<span class="grow"
    ><strong><bdi>${name}</bdi></strong>
    <span class="muted"
      >${level === 'visitor' ? 'only in groups' : level}${isSelf ? ', you' : ''}</span
    ></span
  >`;
}

export function renderSetLevel(name: string, level: Level): TemplateResult {
  return html`${keyed(level, renderLevels(`Level of ${name}`, level))} <button>Set level</button>`;
}

export function onSubmit(work: (fields: Fields, form: HTMLFormElement) => Promise<void>) {
  return (event: SubmitEvent): void => {
    event.preventDefault();
    const form = event.target as HTMLFormElement;
    void work(Object.fromEntries(new FormData(form)) as Fields, form);
  };
}

export function renderLevels(label: string, selected: Level): TemplateResult {
  return html`<select name="level" aria-label=${label}>
    ${LEVELS.map(level => html`<option value=${level} ?selected=${level === selected}>${level}</option>`)}
  </select>`;
}
