import * as Y from 'yjs';
import { closing, Resource, type Closing } from '../../kit/closing.ts';
import { reporterOf } from '../../kit/listeners.ts';
import { waitOf, type WaitOptions } from '../../kit/waiting.ts';
import {
  collection,
  CollectionError,
  type BackgroundOptions,
  type Collection,
  type RejectedAction,
} from '../../services/collections/index.ts';
import { setReviser } from '../../services/collections/remote/text-side.ts';
import { saveKeptBatches } from './backlog.ts';
import { Compactor } from './compaction.ts';
import { TextReviser } from './rejections.ts';
import { ROW, rowOf, rowsOf, type DocumentRow } from './rows.ts';
import { checkDocumentName, checks, hasEnded, type DocumentStore, type Space } from './space.ts';
import { mergeUnsent } from './unsent.ts';
import { docOf } from './updates.ts';

/** `yjs/` and the name must fit the name of a presence. */
const NAME_BYTES_MAX = 46;

const opened = new WeakMap<DocumentStore, Map<string, Documents>>();
const spaces = new WeakMap<Documents, Space>();

/**
 * Opens the Yjs documents in the offline collection of this name, on a ring or a client. Call it when the page starts,
 * so that the outbox sends the edits of earlier visits. A second call returns the same object, with its options.
 */
export function openDocuments(
  ring: DocumentStore,
  name: string,
  options: BackgroundOptions = {},
): Documents {
  if (typeof ring?.on !== 'function') throw checks.refusal('ring', 'a ring or a client', ring);
  checks.text('the name of a collection of documents', name, NAME_BYTES_MAX);
  checks.optional('function', { onError: checks.object('options', options).onError });
  const named = opened.get(ring) ?? new Map<string, Documents>();
  const documents = named.get(name) ?? new Documents(ring, name, options);
  opened.set(ring, named.set(name, documents));
  return documents;
}

/** Yjs documents that share one offline collection. A peer compacts all of them while this is open. */
export class Documents extends Resource {
  /** The stored updates. Pass it to `allow` of a gateway; do not write to it. */
  readonly collection: Collection<DocumentRow>;
  readonly #space: Space;
  readonly #closed = new AbortController();
  readonly #stops: (() => void)[];
  #closing: Closing | undefined;

  /** Use `openDocuments` to get this object. */
  constructor(store: DocumentStore, name: string, { onError }: BackgroundOptions) {
    super();
    const indexes = { byDocument: ['document'] } as const;
    const rows = collection(store, name, { row: ROW, indexes, offline: true, onError });
    const environment = {
      ...store.environment,
      ...(onError && reporterOf(store.environment, onError)),
    };
    this.collection = rows;
    this.#space = {
      store,
      rows,
      environment,
      providers: new Set(),
      batches: new Map(),
      merged: new Set(),
      closed: this.#closed.signal,
    };
    spaces.set(this, this.#space);
    setReviser(store, name, new TextReviser(this.#space));
    const closeAtEnd = (): void => {
      if (hasEnded(store)) void this.close();
    };
    this.#stops = [
      store.on('statuschange', closeAtEnd),
      ...(hasEnded(store) ? [] : [mergeUnsent(this.#space)]),
    ];
    closeAtEnd();
    saveKeptBatches(this.#space).catch(environment.reportError);
    if ('commit' in store) void new Compactor(this.#space).run();
  }

  /**
   * Deletes a document for good: its providers end, later edits are rejected, and its name cannot be used again.
   * Resolves when the outbox has the deletion.
   */
  async delete(name: string, options: WaitOptions = {}): Promise<void> {
    const { rows, environment, batches } = spaceOf(this);
    const mark = { document: checkDocumentName(name), waste: 0, isDeleted: true } as const;
    // Behind the deletion, the author's last keys would be rejected.
    for (const [flush, document] of batches) if (document === name) flush();
    for (const row of rowsOf(environment, new Uint8Array(), mark)) {
      await rows.insert(row, waitOf(checks.wait(options)));
    }
  }

  /**
   * The document of a rejected action as its author had it, in a new `Y.Doc` without a provider. Its `guid` is the
   * document's name. Null if the action is no text of these documents.
   */
  recover(action: RejectedAction): Y.Doc | null {
    if (typeof action?.name !== 'string') {
      throw checks.refusal('action', 'a rejected action of the outbox', action);
    }
    if (action.name !== `${this.collection.name}.insert`) return null;
    const { document, bytes, isDeleted, keepsDeleted } = rowOf(action);
    return isDeleted ? null : docOf([bytes], new Y.Doc({ guid: document, gc: !keepsDeleted }));
  }

  /** Destroys the providers, which save their last edits, and stops compacting. */
  close(): Closing {
    if (this.#closing) return this.#closing;
    const { store, rows, environment, providers } = this.#space;
    opened.get(store)?.delete(rows.name);
    this.#closed.abort();
    for (const stop of this.#stops) stop();
    // The collection stays open, because the outbox needs it to send these edits.
    const saved = Promise.all([...providers].map(provider => provider.destroy()));
    this.#closing = closing(environment, saved);
    return this.#closing;
  }
}

/** Throws unless these are open documents. */
export function spaceOf(documents: Documents): Space {
  const space = spaces.get(documents);
  if (!space) throw checks.refusal('documents', 'the result of openDocuments', documents);
  if (space.closed.aborted) throw new CollectionError('aborted', 'the documents are closed');
  return space;
}
