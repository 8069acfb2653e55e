import type { Tabring } from '../../../index.ts';
import { Semaphore } from '../../../kit/semaphore.ts';
import type { Attachment } from '../../collections/index.ts';
import { isAttachment } from '../../collections/remote/view-side.ts';
import { loadAttachmentCode } from '../attachment-code.ts';
import type { Body } from '../view-body.ts';

const READ_COUNT_MAX = 8;

type Source = Body['files'][string];

/** Finds the keys of the attachments in a view. A file gets its key when its upload begins, which may be after its row. */
export class FileSources {
  readonly #ring: Tabring;
  readonly #onKeys: () => void;
  /** Those of the last view, by the ids of their files. */
  #known = new Map<string, Source>();
  /** What stops each observation of keys, by the first digit of the ids that still lack one. */
  readonly #stops = new Map<string, () => void>();
  /** Raised by `stop`. */
  #generation = 0;

  /** `onKeys` is called when a file that had no key may have one. */
  constructor(ring: Tabring, onKeys: () => void) {
    this.#ring = ring;
    this.#onKeys = onKeys;
  }

  /** The sources of all fields of these rows that hold an attachment. */
  async of(tables: Body['tables']): Promise<Body['files']> {
    const generation = this.#generation;
    const files = attachmentsIn(tables);
    if (files.size === 0) {
      this.stop();
      return {};
    }

    const { observeKeys, sourceOf } = await loadAttachmentCode(this.#ring);
    const turns = new Semaphore(READ_COUNT_MAX);
    const finding = Array.from(files, async ([id, file]) => {
      const source = this.#known.get(id) ?? (await turns.run(() => sourceOf(this.#ring, file)));
      return { id, source };
    });
    const found = await Promise.all(finding);
    this.#known = new Map(found.flatMap(({ id, source }) => (source ? [[id, source]] : [])));

    const lacking = new Set(found.flatMap(({ id, source }) => (source ? [] : id.charAt(0))));
    this.#stopExcept(lacking);
    for (const digit of generation === this.#generation ? lacking : []) {
      if (!this.#stops.has(digit)) {
        this.#stops.set(digit, observeKeys(this.#ring, digit, this.#onKeys));
      }
    }
    return Object.fromEntries(this.#known);
  }

  /** Forgets all keys, and stops waiting for others. */
  stop(): void {
    this.#generation += 1;
    this.#known = new Map();
    this.#stopExcept(new Set());
  }

  #stopExcept(digits: ReadonlySet<string>): void {
    for (const [digit, stop] of this.#stops) {
      if (digits.has(digit)) continue;
      stop();
      this.#stops.delete(digit);
    }
  }
}

/** By the ids of their files. */
function attachmentsIn(tables: Body['tables']): Map<string, Attachment> {
  const files = new Map<string, Attachment>();
  for (const rows of Object.values(tables)) {
    for (const row of rows) {
      for (const value of Object.values<unknown>(row)) {
        if (typeof value === 'object' && isAttachment(value)) files.set(value.id, value);
      }
    }
  }
  return files;
}
