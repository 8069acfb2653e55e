import type { Tabring } from '../../index.ts';
import { closing, onLeave, type Closing } from '../../kit/closing.ts';
import { reporterOf } from '../../kit/listeners.ts';
import { fileTimes } from '../../kit/time/deletion-time.ts';
import { sharedTime } from '../../kit/time/index.ts';
import { onAbort } from '../../kit/waiting.ts';
import { downloadTests, guardUnload, writesOf } from '../../kit/writes.ts';
import type { Disk } from './disk/disk.ts';
import { openDisk } from './disk/open-disk.ts';
import { FilesError } from './errors.ts';
import { ownDisks } from './keeping/holds.ts';
import { Keeping } from './keeping/keeping.ts';
import type { Location, Transfer } from './keeping/port.ts';
import { portOf } from './keeping/ring-port.ts';
import type { KeepingTiming } from './keeping/timing.ts';
import { restoredFiles } from './restored-files.ts';
import { soleNotesOf } from './sole-notes.ts';
import type { Fetch } from './swarm/fetch.ts';
import { namedHolders } from './swarm/search.ts';
import { Swarm } from './swarm/swarm.ts';
import { TabFiles, type FilesParts } from './tab-files.ts';
import type { AccessRequest, FileId, SharingOptions } from './types.ts';
import { UnsentFiles } from './unsent-files.ts';
import { VaultLink } from './vault/vault-link.ts';
import { isDownload } from './worker/file-path.ts';
import { serveFiles } from './worker/tab-side.ts';

/** The checked options of the first open. */
export interface Settings {
  readonly space: number;
  readonly copies: number;
  readonly cacheBytes: number;
  readonly confirmClose: boolean;
  readonly timing: KeepingTiming;
  readonly disk: Disk | undefined;
  /** Only a backup has opened the files, so this tab keeps none for others. */
  readonly isReader?: true;
}

/** The state that all handles of a ring share. It closes with the last handle, with the ring, or with the disk. */
export class SharedFiles {
  readonly settings: Settings;
  readonly parts: Promise<FilesParts>;
  readonly #ring: Tabring;
  readonly #closing = new AbortController();
  readonly #users = new Set<Pick<SharingOptions, 'authorize'>>();
  /** The swarm reads these at each use. */
  readonly #callbacks: Pick<SharingOptions, 'authorize' | 'prove' | 'onError'> = {};
  readonly #cancelLeave: () => void;
  #disk: Disk | undefined;
  #closed: Closing | undefined;

  /** Opens the disk after `formerClosed`, when the former state has released it. */
  constructor(ring: Tabring, settings: Settings, formerClosed: Promise<void> | undefined) {
    this.settings = settings;
    this.#ring = ring;
    this.#cancelLeave = onLeave(ring, () => this.close());
    this.parts = this.#open(formerClosed);
    this.parts.catch(() => this.close()); // Each `openFiles` rejects with the error.
  }

  /** Fires when the state begins to close. */
  get signal(): AbortSignal {
    return this.#closing.signal;
  }

  /** Adds a handle, whose `prove` and `onError` replace the earlier ones. Returns a function that removes the handle. */
  acquire({ authorize, prove, onError }: SharingOptions): () => unknown {
    Object.assign(this.#callbacks, prove && { prove }, onError && { onError });
    const user = { ...(authorize && { authorize }) };
    this.#users.add(user);
    this.#updateGuard();
    return () => {
      this.#users.delete(user);
      this.#updateGuard();
      return this.#users.size === 0 ? this.close() : this.#closed;
    };
  }

  close(): Closing {
    this.#closed ??= closing({ reportError: this.#reportError }, this.#release());
    this.#closing.abort(new FilesError('closed', 'the files have been closed in this tab'));
    return this.#closed;
  }

  /** No open can lift the guard of another. The last guard outlasts its handle, because its files are still served. */
  #updateGuard(): void {
    const guards = [...this.#users].flatMap(({ authorize }) => authorize ?? []);
    if (guards.length === 0) return;
    const authorize = async (request: AccessRequest): Promise<boolean> => {
      // Only `true` allows a request, whatever a JavaScript caller returns.
      for (const guard of guards) if (((await guard(request)) as unknown) !== true) return false;
      return true;
    };
    Object.assign(this.#callbacks, { authorize });
  }

  readonly #reportError = (error: unknown): void =>
    reporterOf(this.#ring.environment, this.#callbacks.onError).reportError(error);

  async #open(formerClosed: Promise<void> | undefined): Promise<FilesParts> {
    const ring = this.#ring;
    const onError = this.#reportError;
    const { signal, settings } = this;
    await formerClosed;
    const disk = settings.disk ?? (await openDisk(ring, { ...settings, onError }));
    this.#disk = disk;
    ownDisks.set(ring, disk.id);
    onAbort(disk.signal, () => void this.close());
    await this.#takeRestored(disk);
    signal.throwIfAborted();
    const swarm = new Swarm({ ring, disk, onError, access: this.#callbacks });
    onAbort(signal, () => swarm.close(signal.reason as FilesError));
    const environment = { ...ring.environment, reportError: onError };
    const isGuarded = (): boolean => this.#callbacks.authorize !== undefined;
    const vault = new VaultLink(ring, {
      isGuarded,
      read: (id, work) => swarm.fetch(id, ownOnly).run(work),
    });
    const time = vault.confirming(sharedTime(ring));
    fileTimes.set(ring, time);
    const port = portOf(ring, environment, settings.timing.pollMs, time);
    const asks = settings.confirmClose && (writesOf(ring)?.asks() ?? false);
    const holdPage = asks ? guardUnload : undefined;
    downloadTests.add(isDownload);
    const transfer = transferOf(swarm, vault);
    const unsent = new UnsentFiles(ring, signal);
    const isLasting = disk.isDurable && ring.storagePrefix !== null;
    const soleNotes = isLasting ? soleNotesOf(ring, onError) : undefined;
    const guards = { holdPage, unsent, soleNotes };
    const keeping = new Keeping({ ...settings, ...guards, disk, port, transfer, vault });
    onAbort(signal, () => keeping.close());
    const space = disk.isDurable ? settings.space : 0;
    const parts = { ring, disk, space, swarm, keeping, vault, isGuarded, asks, signal };
    // The service worker has a handle of its own, so that its responses outlast the others.
    onAbort(signal, serveFiles(new TabFiles(parts, settings.copies, () => {})));
    return parts;
  }

  /** A disk in RAM is empty at each open, so it takes them every time. After a failure, the other files still work. */
  async #takeRestored(disk: Disk): Promise<void> {
    const { environment, storagePrefix, lineage } = this.#ring;
    const key = storagePrefix ?? lineage.id;
    const copy = restoredFiles.get(key);
    if (disk.isDurable) restoredFiles.delete(key);

    await copy?.(disk, environment).catch(this.#reportError);
  }

  async #release(): Promise<void> {
    await Promise.allSettled([this.parts]);
    this.#disk?.close();
    await this.#disk?.released?.();
    this.#cancelLeave();
  }
}

const ownOnly = { origin: namedHolders([]), wait: false, isRepair: false };

function transferOf(swarm: Swarm, { fallback }: VaultLink): Transfer {
  const begin = (id: FileId, { peers, bytes }: Location): Fetch => {
    const origin = { ...namedHolders(peers, bytes), fallback };
    return swarm.fetch(id, { origin, wait: false, isRepair: true });
  };
  return {
    fetch: (id, location, signal) => begin(id, location).run(f => f.store('kept'), signal),
    verify: id => swarm.fetch(id, ownOnly).run(fetch => fetch.verify()),
  };
}
