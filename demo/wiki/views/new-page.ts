import { html, type TemplateResult } from 'lit';
import { state } from 'lit/decorators.js';
import { addressOf } from '../routes.ts';
import { cleanTitle, isTitle, TITLE_RULE } from '../titles.ts';
import { WikiElement } from './wiki-element.ts';

/** Asks for the title of a new page. */
export class WikiNew extends WikiElement {
  @state() problem = '';

  protected override render(): TemplateResult {
    return html`<h2>New page</h2>
      <form class="new" @submit=${this.#onSubmit}>
        <label
          >Title
          <input
            name="title"
            required
            autocomplete="off"
            aria-describedby="title-problem"
            aria-invalid=${this.problem === '' ? 'false' : 'true'}
        /></label>
        <button class="action primary">Create</button>
      </form>
      <p id="title-problem" role="status">${this.problem}</p>`;
  }

  #onSubmit(event: SubmitEvent): void {
    event.preventDefault();
    const title = cleanTitle(this.querySelector('input')?.value ?? '');
    if (isTitle(title)) location.hash = addressOf('edit', title);
    else this.problem = TITLE_RULE;
  }
}
