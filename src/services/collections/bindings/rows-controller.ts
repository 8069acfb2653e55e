import type { ReactiveController, ReactiveControllerHost } from 'lit';
import type { Query } from '../query.ts';
import { RowsSource, type RowsOptions, type RowsState } from './rows-source.ts';

/**
 * A Lit controller that updates its element with the rows of a query while the element is connected:
 *
 * ```ts
 * #tasks = new RowsController(this, () => tasks.where({ owner: this.owner }), { size: 20 });
 * ```
 *
 * The query is created again at each update, so it may depend on the element's properties. While the function returns
 * null or undefined, for example because there is no ring yet, there are no rows and `state.isLoading` is true.
 */
export class RowsController<Row> implements ReactiveController {
  readonly #host: ReactiveControllerHost;
  readonly #query: () => Query<Row> | null | undefined;
  readonly #options: RowsOptions;
  #source: RowsSource<Row> | undefined;
  #isConnected = false;
  #stop: (() => void) | undefined;

  constructor(
    host: ReactiveControllerHost,
    query: () => Query<Row> | null | undefined,
    options: RowsOptions = {},
  ) {
    this.#host = host;
    this.#query = query;
    this.#options = options;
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
    this.#isConnected = true;
    this.#host.requestUpdate();
  }

  hostUpdate(): void {
    const query = this.#query();
    if (!query || !this.#source?.isFor(query, this.#options)) {
      this.#unlisten();
      this.#source = query ? new RowsSource(query, this.#options) : undefined;
    }
    // Lit also updates a disconnected element. An observation that began then would never end.
    if (this.#isConnected) this.#stop ??= this.#source?.listen(() => this.#host.requestUpdate());
  }

  hostDisconnected(): void {
    this.#isConnected = false;
    this.#unlisten();
  }

  #unlisten(): void {
    this.#stop?.();
    this.#stop = undefined;
  }
}
