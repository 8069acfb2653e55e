import { Awareness } from 'y-protocols/awareness';
import * as Y from 'yjs';
import { closing, Handle, type Closing } from '../../kit/closing.ts';
import { hasLeft, isRetryable } from '../../kit/errors.ts';
import { guarded } from '../../kit/listeners.ts';
import { Deferred, withTimeout, type WaitOptions } from '../../kit/waiting.ts';
import { CollectionError, live, type LiveState } from '../../services/collections/index.ts';
import { shareAwareness } from './cursors.ts';
import { spaceOf, type Documents } from './documents.ts';
import { StoredDocument, type StoredUpdate } from './rows.ts';
import { Saver } from './saver.ts';
import { checkDocumentName, checks, type Space } from './space.ts';

/** Options of `TabringProvider`. */
export interface ProviderOptions {
  /** The awareness to share. Default: a new one, which is destroyed with the provider. */
  readonly awareness?: Awareness;
  /** The name of the presence that carries the awareness. Default: `yjs/` and the name of the collection. */
  readonly presence?: string;
}

/** The listeners of a provider, by the type of their event. */
export interface ProviderEvents {
  /** `synced` has changed. */
  synced: (isSynced: boolean) => void;
  /** The document is deleted, and the provider has destroyed itself. */
  deleted: () => void;
}

/** Stores a `Y.Doc` under a name, and keeps it in step with all other providers of that name. It also works offline. */
export class TabringProvider extends Handle {
  /** The document that was passed to the constructor. */
  readonly doc: Y.Doc;
  /** The cursors and names of the people who have the document open. Pass it to the binding of your editor. */
  readonly awareness: Awareness;
  readonly #space: Space;
  readonly #name: string;
  readonly #saver: Saver;
  readonly #stops: (() => unknown)[];
  readonly #listeners = { synced: new Set<unknown>(), deleted: new Set<unknown>() };
  /** Resolves to null at the first `synced`, or to the reason why that will not come. */
  readonly #ready = new Deferred<unknown>();
  /** The stored updates by their ids, with null for those that Yjs cannot read. Undefined until rows have arrived. */
  #applied: Map<string, StoredUpdate | null> | undefined;
  #isSynced = false;
  #closing: Closing | undefined;

  /** Content that `doc` already has is stored too. */
  constructor(documents: Documents, name: string, doc: Y.Doc, options: ProviderOptions = {}) {
    super();
    const space = spaceOf(documents);
    const { store, rows } = space;
    const { awareness, presence = `yjs/${rows.name}` } = checks.object('options', options);
    checkDocumentName(name);
    checks.text('presence', presence, 50);
    if (!(doc instanceof Y.Doc)) {
      throw checks.refusal('doc', 'a Y.Doc of the copy of Yjs that tabring imports', doc);
    }
    if (awareness !== undefined && awareness?.doc !== doc) {
      throw checks.refusal('awareness', 'an Awareness of the same Y.Doc', awareness);
    }
    [this.#space, this.#name, this.doc] = [space, name, doc];
    this.awareness = awareness ?? new Awareness(doc);
    this.#saver = new Saver(space, name, doc, () =>
      [...(this.#applied?.values() ?? [])].flatMap(update => update?.bytes() ?? []),
    );
    const onUpdate = (update: Uint8Array, origin: unknown): void => {
      if (origin !== this) this.#saver.add(update);
    };
    const destroy = (): void => void this.destroy();
    doc.on('update', onUpdate);
    doc.on('destroy', destroy);
    space.providers.add(this);
    const stored = live(
      store,
      async tx => new StoredDocument(await rows.in(tx).where({ document: name }).all()),
      { localFirst: true },
    );
    this.#stops = [
      () => doc.off('update', onUpdate),
      () => doc.off('destroy', destroy),
      () => this.#saver.stop().then(() => space.providers.delete(this)),
      stored.listen(() => this.#take(stored.state)),
      shareAwareness(space, { presence, document: name }, this.awareness),
      () => awareness ?? this.awareness.destroy(),
    ];
  }

  /** Whether the document has what the network has stored, and follows its changes. False while offline. */
  get synced(): boolean {
    return this.#isSynced;
  }

  /**
   * Resolves once `synced` has been true. Rejects with `not-found` if the document is deleted before that, with
   * `aborted` if the provider is destroyed, and with the error of a read that is refused.
   */
  async ready(options: WaitOptions = {}): Promise<void> {
    const wait = (): Promise<unknown> => this.#ready.reached;
    const error = await withTimeout(
      this.#space.environment,
      checks.wait(options),
      CollectionError,
      wait,
    );
    if (error !== null) throw error;
  }

  /** Adds a listener, and returns an unsubscribe function. */
  on<Type extends keyof ProviderEvents>(type: Type, listener: ProviderEvents[Type]): () => void {
    this.#listenersOf(type).add(checks.type('listener', listener, 'function'));
    return () => this.off(type, listener);
  }

  /** Removes a listener. */
  off<Type extends keyof ProviderEvents>(type: Type, listener: ProviderEvents[Type]): void {
    this.#listenersOf(type).delete(listener);
  }

  /** Stops following the document, and resolves when its last edits are in the outbox. The `Y.Doc` stays usable. */
  destroy(): Closing {
    if (this.#closing) return this.#closing;
    this.#ready.reach(new CollectionError('aborted', 'the provider is destroyed'));
    const stopped = Promise.all(this.#stops.splice(0).map(stop => stop()));
    this.#closing = closing(this.#space.environment, stopped);
    this.#setSynced(false);
    return this.#closing;
  }

  #take({ value, error, isLocal }: LiveState<StoredDocument>): void {
    if (value?.isDeleted) {
      this.#ready.reach(new CollectionError('not-found', `the document ${this.#name} is deleted`));
      void this.destroy();
      return this.#emit('deleted');
    }
    if (value) this.#apply(value.updates);
    if (error !== null && !isRetryable(error) && !hasLeft(error)) {
      this.#ready.reach(error);
      this.#space.environment.reportError(error);
    }
    // An observer of the document may have destroyed the provider.
    this.#setSynced(!!value && error === null && !isLocal && !this.#closing);
  }

  #apply(updates: readonly StoredUpdate[]): void {
    const former = this.#applied;
    const applied = new Map<string, StoredUpdate | null>();
    const applyAll = (): void => {
      for (const update of updates) {
        const known = former?.get(update.id);
        applied.set(update.id, known === undefined ? this.#applyOne(update) : known);
      }
      this.#applied = applied;
      if ([...(former?.keys() ?? [])].some(id => !applied.has(id))) this.#saver.doubt();
    };
    // In one transaction, so that an editor draws once. Yjs throws the errors of observers at its end.
    guarded(this.#space.environment, () => Y.transact(this.doc, applyAll, this, false))();
    if (!former) this.#saver.flush(); // Content from before the provider has waited for these rows.
  }

  #applyOne(update: StoredUpdate): StoredUpdate | null {
    try {
      Y.applyUpdate(this.doc, update.bytes(), this);
      return update;
    } catch (cause) {
      const text = `the row ${update.id}/0 of the document ${this.#name} is not a valid Yjs update, and is skipped`;
      this.#space.environment.reportError(new CollectionError('invalid-row', text, { cause }));
      return null;
    }
  }

  #setSynced(isSynced: boolean): void {
    if (isSynced === this.#isSynced) return;
    this.#isSynced = isSynced;
    if (isSynced) this.#ready.reach(null);
    this.#emit('synced', isSynced);
  }

  #emit(type: keyof ProviderEvents, ...values: unknown[]): void {
    for (const listener of [...this.#listeners[type]]) {
      guarded(this.#space.environment, listener as (...values: unknown[]) => void)(...values);
    }
  }

  #listenersOf(type: keyof ProviderEvents): Set<unknown> {
    if (Object.hasOwn(this.#listeners, type)) return this.#listeners[type];
    throw checks.refusal('the event type', "'synced' or 'deleted'", type);
  }
}
