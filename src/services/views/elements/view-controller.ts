import { ContextConsumer, createContext } from '@lit/context';
import type { LitElement } from 'lit';
import type { View } from '../index.ts';

/** The view of the enclosing `<tab-view>`; undefined while it has no rows. */
export const viewContext = createContext<View | undefined>(Symbol.for('tabring.view'));

/**
 * A Lit controller that finds the view of the enclosing `<tab-view>`, and updates its element when that changes:
 *
 * ```ts
 * #views = new ViewController(this);
 * #games = new LiveController(this, () => this.#views.view, tx => gamesOf(this.#views.view).in(tx).where({}).all());
 * ```
 */
export class ViewController {
  readonly #consumer: ContextConsumer<typeof viewContext, LitElement>;

  constructor(host: LitElement) {
    this.#consumer = new ContextConsumer(host, { context: viewContext, subscribe: true });
  }

  /** Undefined until the view has rows, and after its link has ended. */
  get view(): View | undefined {
    return this.#consumer.value;
  }
}
