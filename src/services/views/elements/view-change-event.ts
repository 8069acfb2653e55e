import type { Followed } from '../follow-view.ts';
import type { ViewState, View } from '../index.ts';

/** The view of a `<tab-view>` has opened or ended, or has other rows or another state. */
export class ViewChangeEvent extends Event {
  /** Null while there are no rows. */
  readonly view: View | null;
  readonly state: ViewState;

  constructor({ view, ...state }: Followed) {
    super('viewchange', { bubbles: true });
    this.view = view;
    this.state = state;
  }
}

declare global {
  interface HTMLElementEventMap {
    viewchange: ViewChangeEvent;
  }
}
