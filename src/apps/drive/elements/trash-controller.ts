import type { ReactiveController, ReactiveElement } from 'lit';
import type { Drive } from '../drive.ts';
import type { TrashEntry } from '../types.ts';

/** Observes the trash while its host shows it, and remembers which entries the user is asked to delete. */
export class TrashController implements ReactiveController {
  /** Undefined while loading. */
  entries: readonly TrashEntry[] | undefined;
  error: unknown;
  readonly #host: ReactiveElement;
  readonly #source: () => Drive | undefined;
  #followed: Drive | undefined;
  #stop: (() => void) | undefined;
  #asked: readonly TrashEntry[] = [];

  /** `source` gives the drive whose trash is shown, if any. */
  constructor(host: ReactiveElement, source: () => Drive | undefined) {
    this.#host = host;
    this.#source = source;
    host.addController(this);
  }

  /**
   * The entries that were listed when the question was opened, and are still there. A later one never joins them,
   * because it could arrive just before the user's click.
   */
  get asked(): readonly TrashEntry[] {
    const listed = new Map(this.entries?.map(({ id, removedAt }) => [id, removedAt]));
    return this.#asked.filter(({ id, removedAt }) => listed.get(id) === removedAt);
  }

  /** Opens the question about these entries. None closes it. */
  ask(entries: readonly TrashEntry[]): void {
    this.#asked = entries;
    this.#host.requestUpdate();
  }

  hostConnected(): void {
    this.#host.requestUpdate();
  }

  hostUpdate(): void {
    this.#follow(this.#host.isConnected ? this.#source() : undefined);
  }

  hostDisconnected(): void {
    this.#follow(undefined);
  }

  #follow(drive: Drive | undefined): void {
    if (drive === this.#followed) return;
    this.#stop?.();
    this.#followed = drive;
    this.#asked = [];
    this.entries = undefined;
    this.error = undefined;

    this.#stop = drive?.observeTrash(entries => this.#show(entries, undefined), {
      onError: error => this.#show(this.entries, error),
    });
  }

  #show(entries: readonly TrashEntry[] | undefined, error: unknown): void {
    this.entries = entries;
    this.error = error;
    this.#host.requestUpdate();
  }
}
