import { assert } from '../core/kernel/machine.ts';
import { slotNamedBy, unknownKey } from '../core/replication/lineage/origins-key.ts';
import type { Block } from './format.ts';
import type { MissingFile, SnapshotHeader, SnapshotSummary } from './types.ts';

/** Counts the contents of a snapshot, and checks the order of its blocks: the header, items, files, the trailer. */
export class Tally {
  readonly #missingFiles: MissingFile[] = [];
  #header: SnapshotHeader | null = null;
  /** The file whose bytes are being read or written. */
  #file: { readonly id: string; leftBytes: number } | null = null;
  #hasFiles = false;
  #itemCount = 0;
  #fileCount = 0;
  /** The slots that a continuation has marked as unknown. */
  #lackingCount = 0;

  get header(): SnapshotHeader {
    assert(this.#header, 'a snapshot begins with its header');
    return this.#header;
  }

  summary(bytes: number): SnapshotSummary {
    const counts = { itemCount: this.#itemCount, fileCount: this.#fileCount };
    const { continues, slotCount } = this.header;
    const lacking = continues && { lackingShare: this.#lackingCount / slotCount };
    return { ...this.header, ...counts, ...lacking, missingFiles: this.#missingFiles, bytes };
  }

  /** Returns false if the block must not come next. */
  add({ kind, body }: Block): boolean {
    const file = this.#file;
    if (kind === 'header' || !this.#header) {
      if (kind !== 'header' || this.#header) return false;
      this.#header = body;
      return true;
    }
    switch (kind) {
      case 'items':
        this.#itemCount += body.length;
        this.#lackingCount += body.filter(([key]) => isUnknownMark(key)).length;
        return !this.#hasFiles;
      case 'file':
        this.#hasFiles = true;
        this.#file = { id: body.id, leftBytes: body.size };
        return !file && body.size > 0;
      case 'data':
        if (!file || body.length > file.leftBytes) return false;
        file.leftBytes -= body.length;
        if (file.leftBytes > 0) return true;
        this.#file = null;
        this.#fileCount += 1;
        return true;
      case 'missing':
        this.#missingFiles.push(body);
        this.#file = null;
        return file?.id === body.id;
      case 'trailer':
        return !file && body.itemCount === this.#itemCount && body.fileCount === this.#fileCount;
    }
  }
}

function isUnknownMark(key: string): boolean {
  const slot = slotNamedBy(key);
  return slot !== null && key === unknownKey(slot);
}
