import type { ReactiveController, ReactiveControllerHost } from 'lit';
import type { Query } from './query.ts';
import { RowsSource, type RowsState } from './rows-source.ts';

/**
 * A Lit controller that updates its element with the rows of a query while the element is connected:
 *
 * ```ts
 * #tasks = new RowsController(this, () => tasks.where({ owner: this.owner }), { size: 20 });
 * ```
 *
 * The query is created again at each update, so it may depend on the element's properties.
 */
export class RowsController<Row> implements ReactiveController {
  readonly #host: ReactiveControllerHost;
  readonly #query: () => Query<Row>;
  readonly #size: number | undefined;
  #source: RowsSource<Row> | undefined;
  #stop: (() => void) | undefined;

  constructor(
    host: ReactiveControllerHost,
    query: () => Query<Row>,
    { size }: { readonly size?: number } = {},
  ) {
    this.#host = host;
    this.#query = query;
    this.#size = size;
    host.addController(this);
  }

  /** The rows and their loading state. */
  get state(): RowsState<Row> {
    return this.#source?.state ?? RowsSource.LOADING;
  }

  /** Shorthand for `state.rows`. */
  get rows(): readonly Row[] {
    return this.state.rows;
  }

  hostConnected(): void {
    this.#host.requestUpdate();
  }

  hostUpdate(): void {
    const query = this.#query();
    if (this.#stop && this.#source?.isFor(query, this.#size)) return;
    this.#stop?.();
    if (!this.#source?.isFor(query, this.#size)) this.#source = new RowsSource(query, this.#size);
    this.#stop = this.#source.listen(() => this.#host.requestUpdate());
  }

  hostDisconnected(): void {
    this.#stop?.();
    this.#stop = undefined;
  }
}
