import { imported } from '../../../kit/errors.ts';
import { guarded, Listeners } from '../../../kit/listeners.ts';
import type { WaitOptions } from '../../../kit/waiting.ts';
import { trackWrite } from '../../../kit/writes.ts';
import type { Attachment, PartitionStore } from '../../collections/index.ts';
import { checks } from '../errors.ts';
import type { Attachments } from './attachments/attachments.ts';
import type { Upload } from './attachments/transfers.ts';
import type { Connection } from './connection.ts';

/** The attachments of a client: `client.files`. Read them with `file` of their collection. */
export interface ClientFiles {
  /**
   * Saves a file of up to 8 GiB on this device, also offline, and returns the value for a field of the option `files`.
   * The upload begins with a write or an action that names it. A file that none names is deleted after seven days.
   */
  add(blob: Blob, options?: WaitOptions): Promise<Attachment>;
  /** Calls back with this tab's uploads, now and when they change. Returns an unsubscribe function. */
  observe(observer: (uploads: readonly Upload[]) => void): () => void;
}

/** Loads the code of attachments when a client first needs it. */
export class FilesOnDemand {
  readonly calls: ClientFiles;
  readonly #store: PartitionStore;
  readonly #connection: Connection;
  readonly #listeners: Listeners;
  /** Undefined until it is needed, and after a failure. */
  #loading: Promise<Attachments> | undefined;
  #uploads: readonly Upload[] = [];

  constructor(store: PartitionStore, connection: Connection) {
    this.#store = store;
    this.#connection = connection;
    this.#listeners = new Listeners(connection.environment);
    this.calls = {
      add: (blob, options = {}) =>
        trackWrite(store, async () => (await this.load()).add(blob, options)),
      observe: observer => {
        checks.type('observer', observer, 'function');
        const tell = guarded(connection.environment, () => observer(this.#uploads));
        tell();
        return this.#listeners.add(tell);
      },
    };
  }

  /** See `Remote`. While no edit waits, writes go on without the code. */
  waitingRoom(isNeeded: boolean): Promise<Attachments['room'] | undefined> | undefined {
    if (isNeeded) return this.load().then(({ room }) => room);
    return this.#loading?.then(({ room }) => room).catch(() => undefined);
  }

  load(): Promise<Attachments> {
    const onUploads = (uploads: readonly Upload[]): void => {
      this.#uploads = uploads;
      this.#listeners.emit();
    };
    return (this.#loading ??= this.#connection.environment
      .external(imported(import('./attachments/attachments.ts')))
      .then(module => module.openAttachments(this.#store, this.#connection, onUploads))
      .catch((error: unknown) => {
        this.#loading = undefined;
        throw error;
      }));
  }
}
