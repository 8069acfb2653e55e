import { html, nothing, type TemplateResult } from 'lit';
import { parseMarkup, type Block, type Inline } from '../markup.ts';
import { renderPicture } from '../pictures/on-demand.ts';
import { addressOf } from '../routes.ts';
import { idOf } from '../titles.ts';

type Content = TemplateResult | string | typeof nothing;

/** A text as it is read. Lit puts every part of it into the page as text, never as HTML. */
export function renderMarkup(
  text: string,
  missing: ReadonlySet<string> = new Set(),
): readonly Content[] {
  const inline = (content: readonly Inline[]): readonly Content[] =>
    content.map(part => renderInline(part, missing, inline));
  return parseMarkup(text).map(block => renderBlock(block, inline));
}

type RenderContent = (content: readonly Inline[]) => readonly Content[];

function renderBlock(block: Block, inline: RenderContent): Content {
  if (block.type === 'list') {
    const items = block.items.map(item => html`<li>${inline(item)}</li>`);
    return block.isNumbered
      ? html`<ol>
          ${items}
        </ol>`
      : html`<ul>
          ${items}
        </ul>`;
  }
  if (block.content.every(isInvisible)) return nothing;
  const content = inline(block.content);
  if (block.type === 'paragraph') return html`<p class="text">${content}</p>`;
  // The title of the page is the heading above these.
  if (block.level === 1) return html`<h3>${content}</h3>`;
  return block.level === 2 ? html`<h4>${content}</h4>` : html`<h5>${content}</h5>`;
}

/** Categories are listed below the page, wherever they stand in its text. */
function isInvisible(part: Inline): boolean {
  return part.type === 'category' || (part.type === 'text' && part.text.trim() === '');
}

function renderInline(part: Inline, missing: ReadonlySet<string>, inline: RenderContent): Content {
  switch (part.type) {
    case 'text':
      return part.text;
    case 'code':
      return html`<code>${part.text}</code>`;
    case 'address':
      return html`<a href=${part.text} rel="noopener noreferrer" target="_blank">${part.text}</a>`;
    case 'strong':
      return html`<strong>${inline(part.content)}</strong>`;
    case 'emphasis':
      return html`<em>${inline(part.content)}</em>`;
    case 'picture':
      return renderPicture(part.file, part.description);
    case 'category':
      return nothing;
    case 'link': {
      const isMissing = missing.has(idOf(part.title));
      const hint = isMissing ? 'Nobody has written this page yet' : nothing;
      return html`<a
        class=${isMissing ? 'missing' : ''}
        title=${hint}
        href=${addressOf('page', part.title)}
        >${part.label}</a
      >`;
    }
    default:
      return part satisfies never;
  }
}
