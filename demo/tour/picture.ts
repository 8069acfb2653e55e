import { RingTransaction, RingView } from 'tabring/elements';
import { find } from '../frame/find.ts';

export type Drawing = 'ring' | 'commit';

/** Shows the page's `<ring-view>` or its `<ring-transaction>` in one place, with a button to switch. */
export class Picture {
  readonly view = find('ring-view', RingView);
  readonly commits = find('ring-transaction', RingTransaction);
  readonly #button = find('#switch-drawing', HTMLButtonElement);

  constructor(first: Drawing) {
    this.#button.addEventListener('click', () =>
      this.show(this.commits.hidden ? 'commit' : 'ring'),
    );
    this.show(first);
  }

  show(drawing: Drawing): void {
    // A hidden element keeps working: that is needed to record commits, and wasted on the ring.
    this.commits.hidden = drawing === 'ring';
    if (drawing === 'commit') this.view.remove();
    else if (!this.view.isConnected) this.commits.before(this.view);
    this.#button.textContent = drawing === 'ring' ? 'Show commits' : 'Show the ring';
  }
}
