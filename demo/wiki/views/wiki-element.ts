import { html, LitElement, type TemplateResult } from 'lit';
import { property } from 'lit/decorators.js';
import type { Wiki } from '../collections.ts';
import { explain } from '../words.ts';

/** A view of the wiki. It has no shadow root, so the page's style sheet applies. */
export abstract class WikiElement extends LitElement {
  @property({ attribute: false }) wiki!: Wiki;

  protected override createRenderRoot(): this {
    return this;
  }
}

/** Shown while rows are read for the first time, and when that does not succeed. */
export function renderWaiting({ error }: { readonly error: unknown }): TemplateResult {
  if (error !== null) return html`<p class="trouble" role="alert">${explain(error)}</p>`;
  return html`<p class="waiting">Reading…</p>
    <p class="waiting long">The tabs that store this have not answered yet.</p>`;
}

/** Warns that the rows shown could not be refreshed. */
export function renderStale(error: unknown): TemplateResult | null {
  if (error === null) return null;
  return html`<p class="trouble" role="alert">${explain(error)} This view may be out of date.</p>`;
}
