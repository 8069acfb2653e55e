import type { ReactiveController, ReactiveElement } from 'lit';
import { codeOf } from '../../../kit/errors.ts';
import type { FileId, Files, FileState } from '../../../services/files/index.ts';
import { describeStatus } from './words.ts';

const POLL_MS = 2_000;
/** A kept file is asked about less often. */
const KEPT_POLLS = 5;

export interface Safety {
  readonly state: FileState | 'unknown';
  readonly text: string;
}

/** Polls the status of the files whose rows are on the screen. A row names its file in `data-file`. */
export class StatusController implements ReactiveController {
  readonly #host: ReactiveElement;
  readonly #files: () => Files | undefined;
  readonly #known = new Map<FileId, Safety>();
  readonly #asking = new Set<FileId>();
  #timer: ReturnType<typeof setInterval> | undefined;
  #pollCount = 0;

  constructor(host: ReactiveElement, files: () => Files | undefined) {
    this.#host = host;
    this.#files = files;
    host.addController(this);
  }

  of(id: FileId): Safety | undefined {
    return this.#known.get(id);
  }

  hostConnected(): void {
    this.#timer = setInterval(() => this.poll(), POLL_MS);
  }

  hostDisconnected(): void {
    clearInterval(this.#timer);
  }

  /** With `onlyNew`, it asks only about files that have no status yet. */
  poll({ onlyNew = false } = {}): void {
    const files = this.#files();
    if (!files || this.#host.ownerDocument.hidden) return;
    if (!onlyNew) this.#pollCount += 1;
    const isFull = !onlyNew && this.#pollCount % KEPT_POLLS === 0;
    const listed = new Set<FileId>();
    for (const row of this.#host.renderRoot.querySelectorAll<HTMLElement>('[data-file]')) {
      const id = row.dataset['file'] ?? '';
      listed.add(id);
      const state = this.#known.get(id)?.state;
      if (state !== undefined && (onlyNew || (state === 'kept' && !isFull))) continue;
      const { top, bottom } = row.getBoundingClientRect();
      if (bottom > 0 && top < innerHeight && !this.#asking.has(id)) void this.#ask(files, id);
    }
    for (const id of this.#known.keys()) if (!listed.has(id)) this.#known.delete(id);
  }

  async #ask(files: Files, id: FileId): Promise<void> {
    this.#asking.add(id);
    const safety = await files.status(id).then(
      (status): Safety => ({ state: status.state, text: describeStatus(status) }),
      (error: unknown): Safety =>
        codeOf(error) === 'gone' || codeOf(error) === 'not-found'
          ? { state: 'lost', text: 'Content deleted' }
          : { state: 'unknown', text: 'Status unknown' },
    );
    this.#asking.delete(id);
    if (this.#known.get(id)?.text === safety.text) return;
    this.#known.set(id, safety);
    this.#host.requestUpdate();
  }
}
