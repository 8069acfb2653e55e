import { html, LitElement } from 'lit';
import { collection, RowsController } from 'tabring/collections';
import { RingController } from 'tabring/elements';

export class NoteList extends LitElement {
  #notes;
  #list = new RowsController(this, () => this.#notes?.where({}));
  #peer = new RingController(this, {
    onRing: ring => {
      void this.#notes?.close();
      this.#notes = ring && collection(ring, 'notes', { offline: true });
    },
  });

  /** For use outside a `<tab-ring>`, as in a test. */
  set ring(ring) {
    this.#peer.own = ring;
  }

  async #add(event) {
    event.preventDefault();
    const text = new FormData(event.target).get('text');
    event.target.reset();
    await this.#notes.insert({ id: `${Date.now()}-${crypto.randomUUID()}`, text, done: false });
  }

  #renderNote({ id, text, done }) {
    const toggle = event => this.#notes.update(id, { done: event.target.checked });
    return html`<li>
      <label><input type="checkbox" .checked=${done} @change=${toggle} /> ${text}</label>
    </li>`;
  }

  render() {
    const { rows, isLoading, error } = this.#list.state;
    return html`
      <form @submit=${this.#add}>
        <input name="text" aria-label="Note" required />
        <button ?disabled=${!this.#notes}>Add</button>
      </form>
      <p role="status">${isLoading ? 'Loading…' : error?.message}</p>
      <ul>
        ${rows.map(row => this.#renderNote(row))}
      </ul>
    `;
  }
}

customElements.define('note-list', NoteList);
