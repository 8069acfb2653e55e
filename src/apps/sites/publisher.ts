import type { FileId, Files } from '../../services/files/index.ts';
import type { Transaction } from '../../index.ts';
import { randomHex } from '../../kit/bytes.ts';
import { sharedTime } from '../../kit/time/index.ts';
import { codeOf, retryReasonOf } from '../../kit/errors.ts';
import type { Reporter } from '../../kit/listeners.ts';
import { asService } from '../../kit/transactions.ts';
import { unlessAborted, type Wait } from '../../kit/waiting.ts';
import { SitesError } from './errors.ts';
import { checkPath } from './paths.ts';
import { addFolder, readIndex, type SiteIndex } from './site-index.ts';
import { keyOf, NAMES_KEY, recordOf, versionOf } from './site-record.ts';
import type { Publication, SiteRecord } from './site-record.ts';
import type { PublishOptions, SiteFolder, SiteVersion } from './types.ts';

const VERSIONS_MAX = 5;

/** A pin takes two of a transaction's 256 keys. */
const PINS_PER_TRANSACTION = 50;

/** A publication that is pending for this long has lost its tab. */
const PENDING_MS_MAX = 24 * 60 * 60_000;

const without = (list: readonly Publication[], id: string): Publication[] =>
  list.filter(each => each.id !== id);

/** One call that changes a site. Each publication pins its files under its own name, so publications do not affect each other. */
export class Publisher {
  readonly #files: Files;
  readonly #name: string;
  readonly #wait: Wait;
  readonly #reporter: Reporter;

  constructor(files: Files, name: string, wait: Wait, reporter: Reporter) {
    this.#files = files;
    this.#name = name;
    this.#wait = wait;
    this.#reporter = reporter;
  }

  async publish(
    folder: SiteFolder,
    { onProgress, fallback: given }: PublishOptions,
  ): Promise<SiteVersion> {
    const { environment } = this.#files.ring;
    const fallback = given === undefined ? undefined : checkPath(given);
    const options = { ...this.#wait, fallback, ...(onProgress && { onProgress }) };
    const { index, indexId, size } = await addFolder(this.#files, folder, options);
    const id = randomHex(environment, 12);
    const time = sharedTime(this.#files.ring);
    await unlessAborted(time.ready(), this.#wait.signal);
    const publishedAt = time.now();
    const publication = {
      id,
      index: indexId,
      publishedAt,
      fileCount: index.size,
      size,
      ...(fallback && { fallback }),
    };
    await this.#update(async (record, tx) => {
      await this.#files.in(tx).pin(indexId, `site/${id}/index`);
      return { ...record, pending: [...record.pending, publication] };
    });
    for (const batch of batchesOf(index)) {
      await this.#update(async (record, tx) => {
        this.#checkPending(record, id);
        await Promise.all(batch.map(file => this.#files.in(tx).pin(file, `site/${id}`)));
        return record;
      });
    }
    const switched = await this.#update(record => this.#switchTo(record, publication));
    await this.#release(switched);
    return versionOf(publication, id);
  }

  async rollback(versionId: string | undefined): Promise<SiteVersion> {
    const { versions, current } = await this.#update(record => {
      const place = record.versions.findIndex(({ id }) => id === (versionId ?? record.current));
      const target =
        place < 0 ? undefined : record.versions[place + Number(versionId === undefined)];
      if (target) return { ...record, current: target.id };
      const wanted = versionId === undefined ? 'earlier version' : `version ${versionId}`;
      throw new SitesError('not-found', `the site "${this.#name}" has no ${wanted}`);
    });
    return versionOf(versions.find(({ id }) => id === current) as Publication, current);
  }

  async remove(): Promise<void> {
    const record = await this.#update(({ versions, pending, retired }) => ({
      current: null,
      versions: [],
      pending: [],
      retired: [...retired, ...versions, ...pending],
    }));
    await this.#release(record);
  }

  #checkPending({ pending }: SiteRecord, id: string): void {
    if (pending.some(each => each.id === id)) return;
    throw new SitesError('expired', `the site "${this.#name}" was removed while it was published`);
  }

  #switchTo(record: SiteRecord, publication: Publication): SiteRecord {
    this.#checkPending(record, publication.id);
    const others = without(record.pending, publication.id);
    const cutoffMs = sharedTime(this.#files.ring).cutoff(PENDING_MS_MAX);
    const abandoned = others.filter(each => each.publishedAt < cutoffMs);
    const all = [publication, ...record.versions];
    return {
      current: publication.id,
      versions: all.slice(0, VERSIONS_MAX),
      pending: others.filter(each => !abandoned.includes(each)),
      retired: [...record.retired, ...abandoned, ...all.slice(VERSIONS_MAX)],
    };
  }

  /** Unpins the files of retired publications. One that fails now stays listed for the next `publish` or `remove`. */
  async #release({ retired }: SiteRecord): Promise<void> {
    const files = this.#files;
    for (const { id, index } of retired) {
      try {
        for (const batch of batchesOf(await readIndex(files, index, this.#wait))) {
          await asService(files.ring).transaction(async tx => {
            await Promise.all(batch.map(file => files.in(tx).unpin(file, `site/${id}`)));
          }, this.#wait);
        }
        await this.#update(async (record, tx) => {
          await files.in(tx).unpin(index, `site/${id}/index`);
          return { ...record, retired: without(record.retired, id) };
        });
      } catch (error) {
        const isPassing = retryReasonOf(codeOf(error)) || codeOf(error) === 'closed';
        if (!isPassing) this.#reporter.reportError(error);
      }
    }
  }

  /** Replaces the record in a transaction, and keeps the set of names in step. Resolves to the new record. */
  #update(
    change: (record: SiteRecord, tx: Transaction) => SiteRecord | Promise<SiteRecord>,
  ): Promise<SiteRecord> {
    const key = keyOf(this.#name);
    const work = async (tx: Transaction): Promise<SiteRecord> => {
      const former = recordOf(this.#name, await tx.get(key));
      const record = await change(former, tx);
      if (record === former) return record;
      const { versions, pending, retired } = record;
      if (versions.length + pending.length + retired.length > 0) tx.put(key, record);
      else tx.delete(key);
      if (former.current === null && record.current !== null) tx.set(NAMES_KEY).add(this.#name);
      if (former.current !== null && record.current === null) tx.set(NAMES_KEY).remove(this.#name);
      return record;
    };
    return asService(this.#files.ring).transaction(work, this.#wait);
  }
}

function* batchesOf(index: SiteIndex): Generator<FileId[]> {
  const ids = [...new Set(Array.from(index.values(), ({ id }) => id))];
  while (ids.length > 0) yield ids.splice(-PINS_PER_TRANSACTION);
}
