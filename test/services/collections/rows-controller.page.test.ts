import { expect } from 'chai';
import { html, LitElement } from 'lit';
import { RowsController } from '../../../src/services/collections/index.ts';
import { MemoryStore } from './memory-store.ts';
import { task, tasksOf, untilEqual, type Task } from './tasks.ts';

const store = new MemoryStore();
const tasks = tasksOf(store);

class TaskList extends LitElement {
  static override properties = { owner: {} };
  declare owner: string | null;
  readonly tasks = new RowsController<Task>(this, () =>
    this.owner === null ? null : tasks.where({ owner: this.owner }),
  );

  constructor() {
    super();
    this.owner = 'ann';
  }

  override render() {
    return html`${this.tasks.rows.map(({ id }) => id).join()}`;
  }
}
customElements.define('task-list', TaskList);

describe('the controller for Lit', () => {
  it('keeps an element up to date while it is in the page', async () => {
    const list = document.createElement('task-list') as TaskList;
    const isShown = (text: string) => untilEqual(() => list.shadowRoot?.textContent, text);
    await tasks.insert(task('a'));
    await tasks.insert(task('b', { owner: 'bob' }));
    document.body.append(list);
    await isShown('a');
    await tasks.insert(task('c'));
    await isShown('a,c');
    list.owner = 'bob';
    await isShown('b');
    list.remove();
    expect(store.observerCount, 'the collection observes its schema and reunions').to.equal(2);
    await tasks.insert(task('d', { owner: 'bob' }));
    document.body.append(list);
    await isShown('b,d');
    list.remove();
  });

  it('observes nothing without a query, or outside the page', async () => {
    const list = document.createElement('task-list') as TaskList;
    await tasks.insert(task('e', { owner: 'cy' }));
    const idleCount = store.observerCount;
    list.owner = null;
    document.body.append(list);
    await list.updateComplete;
    expect(list.tasks.state).to.deep.include({ rows: [], isLoading: true, error: null });
    list.owner = 'cy';
    await untilEqual(() => list.shadowRoot?.textContent, 'e');
    list.owner = null;
    await list.updateComplete;
    expect([list.shadowRoot?.textContent, store.observerCount]).to.deep.equal(['', idleCount]);
    list.remove();
    list.owner = 'cy';
    await list.updateComplete;
    await tasks.get('e');
    expect([list.tasks.rows, store.observerCount]).to.deep.equal([[], idleCount]);
  });
});
