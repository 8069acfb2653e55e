import { html, type TemplateResult } from 'lit';
import { LOGOUT_TEXTS } from '../texts/logout.ts';

type Words = { text(key: keyof typeof LOGOUT_TEXTS): string };

const ENGLISH: Words = { text: key => LOGOUT_TEXTS[key] };

/** What an element shows in place of its data after `Tabring.forget`. An element without translations omits `words`. */
export function renderLogout(words: Words = ENGLISH): TemplateResult {
  return html`<p class="notice" part="notice" role="alert">
    <span
      ><strong>${words.text('error.forgotten')}.</strong> ${words.text('advice.forgotten')}</span
    >
  </p>`;
}
