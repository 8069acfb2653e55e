import { html, type LitElement, type TemplateResult } from 'lit';
import type { Tabring } from 'tabring';
import { explain } from '../words.ts';
import { addPicture } from './on-demand.ts';

interface Editor {
  ring(): Tabring;
  onText(text: string): void;
  say(text: string): void;
}

/** Adds pictures at the cursor of an editor's text field: from a button, the clipboard or a drop. */
export class PictureInput {
  readonly #host: LitElement;
  readonly #editor: Editor;
  #runningCount = 0;

  constructor(host: LitElement, editor: Editor) {
    this.#host = host;
    this.#editor = editor;
  }

  get isBusy(): boolean {
    return this.#runningCount > 0;
  }

  readonly onPaste = (event: ClipboardEvent): void => {
    // Office programs copy text together with a picture of it.
    if (!event.clipboardData?.types.includes('text/plain')) this.#take(event, event.clipboardData);
  };

  readonly onDrop = (event: DragEvent): void => this.#take(event, event.dataTransfer);

  renderButton(): TemplateResult {
    const pick = (): void => this.#host.querySelector<HTMLElement>('input[type=file]')?.click();
    const onChange = (event: Event): void => {
      const input = event.target as HTMLInputElement;
      this.#take(event, input);
      input.value = '';
    };
    return html`<button class="action" type="button" @click=${pick}>Add picture</button>
      <input type="file" accept="image/*" multiple hidden @change=${onChange} />`;
  }

  #take(event: Event, source: { readonly files: FileList | null } | null): void {
    const files = [...(source?.files ?? [])];
    if (files.length === 0) return;
    event.preventDefault();
    void this.#add(files);
  }

  async #add(files: readonly File[]): Promise<void> {
    this.#runningCount += 1;
    this.#editor.say('Adding…');
    const results: string[] = [];
    for (const file of files) {
      try {
        await this.#insert(await addPicture(this.#editor.ring(), file), file.name);
        results.push(`Added “${file.name}”.`);
      } catch (error) {
        results.push(`“${file.name}” was not added. ${explain(error)}`);
      }
    }
    this.#runningCount -= 1;
    this.#editor.say(results.join(' '));
  }

  async #insert(id: string, name: string): Promise<void> {
    const field = this.#host.querySelector('textarea');
    if (!field || !field.isConnected) return;
    const description = name.replace(/\.\w+$/, '').replace(/[[\]*`\s]+/g, ' ');
    const markup = `[[picture:${id}|${description.slice(0, 200).toWellFormed()}]]`;
    field.setRangeText(markup, field.selectionEnd, field.selectionEnd, 'end');
    this.#editor.onText(field.value);
    await this.#host.updateComplete;
    field.focus();
  }
}
