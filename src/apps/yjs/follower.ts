import * as Y from 'yjs';
import type { Tabring } from '../../index.ts';
import { codeOf, hasLeft, isRetryable } from '../../kit/errors.ts';
import { guarded } from '../../kit/listeners.ts';
import { isRetired } from '../../kit/restores.ts';
import { sleep } from '../../kit/waiting.ts';
import { CollectionError, live, outbox, type LiveState } from '../../services/collections/index.ts';
import { listenToOutbox, originOf, remoteOf } from '../../services/collections/remote/text-side.ts';
import type { EndReason } from './ending.ts';
import { saveInitial } from './initial.ts';
import { StoredDocument, type StoredUpdate } from './rows.ts';
import type { Saver } from './saver.ts';
import type { Space } from './space.ts';
import { addsTo, docOf, erasesFrom } from './updates.ts';

const RETRY_MS = 1_000;

interface FollowerPorts {
  readonly doc: Y.Doc;
  /** The origin of the transactions that apply rows. */
  readonly origin: unknown;
  readonly saver: Saver;
  readonly initial: ((doc: Y.Doc) => void) | undefined;
  /** The document has the rows of the copy. With `isCurrent`, the copy follows the network. */
  onRows(isCurrent: boolean): void;
  onBehind(): void;
  onRefused(error: unknown): void;
  onEnd(reason: EndReason): void;
}

interface Reading {
  readonly stored: StoredDocument;
  /** The lineage of the rows, or an earlier one. */
  readonly lineage: string | null;
  /** Whether a client has rows that the gateway has sent. */
  readonly hasServedRows: boolean;
}

/** Applies the rows of one document to a `Y.Doc`, until the document is deleted or restored. */
export class Follower {
  readonly #space: Space;
  readonly #name: string;
  readonly #ports: FollowerPorts;
  readonly #stopped = new AbortController();
  /** The stored updates by their keys, with null for those that Yjs cannot read. Undefined until rows have arrived. */
  #applied: Map<string, StoredUpdate | null> | undefined;
  /** The lineage of those. */
  #lineage: string | null = null;
  /** The lineage in which a gateway has last sent rows of the document. */
  #servedIn: string | null | undefined;
  #initial: FollowerPorts['initial'];
  #stopReading = (): void => {};

  constructor(space: Space, name: string, ports: FollowerPorts) {
    this.#space = space;
    this.#name = name;
    this.#ports = ports;
    this.#initial = ports.initial;
    this.#read();
  }

  /** The updates that are known to be stored. */
  updates(): Uint8Array[] {
    return [...(this.#applied?.values() ?? [])].flatMap(update => update?.bytes() ?? []);
  }

  stop(): void {
    this.#stopped.abort();
    this.#stopReading();
  }

  #read(): void {
    const { store, rows } = this.#space;
    const reading = live(
      store,
      async (tx): Promise<Reading> => {
        const before = originOf(store, rows.name);
        const query = rows.in(tx).where({ document: this.#name });
        const all = await query.all();
        const hasServedRows = !!remoteOf(store) && all.length > (await query.pending()).size;
        const lineage = before ?? originOf(store, rows.name);
        return { stored: new StoredDocument(all), lineage, hasServedRows };
      },
      { localFirst: true },
    );
    const take = (): void => this.#take(reading.state);
    // Initial content waits until the outbox knows whether it is online.
    const isWaiting = (): unknown => this.#initial && reading.state.value;
    const stops = [
      reading.listen(take),
      listenToOutbox(store, () => {
        if (isWaiting()) take();
      }),
    ];
    this.#stopReading = () => stops.forEach(stop => stop());
  }

  #take({ value, error, isLocal }: LiveState<Reading>): void {
    const { store, environment } = this.#space;
    if (value?.stored.isDeleted) return this.#ports.onEnd('deleted');
    if (error !== null && !isRetryable(error) && !hasLeft(error)) {
      this.#initial = undefined;
      this.#ports.onRefused(error);

      // The application has signed out itself, and the provider ends with its ring or client.
      const isLogout = codeOf(error) === 'forgotten' || remoteOf(store)?.forgotten?.aborted;
      if (!isLogout) environment.reportError(error);
    }
    if (!value) return this.#ports.onBehind();
    const { updates, strays } = value.stored;
    const initial = this.#initial;
    if (initial && updates.length + strays.length === 0) {
      if (outbox(store).state.status === 'connecting') return;
      this.#initial = undefined;
      return this.#pause(() => saveInitial(this.#space, this.#name, initial));
    }
    this.#initial = undefined;
    const keys = new Set(updates.map(({ key }) => key));
    const gone = [...(this.#applied ?? [])].flatMap(
      ([key, update]) => (!keys.has(key) && update) || [],
    );
    if (this.#isUndone(gone, updates)) return this.#pause(() => this.#checkRestore());
    this.#lineage = value.lineage;
    this.#apply(updates, gone);

    // Within a lineage, a document never loses all its committed rows. So the gateway hides them: the user has lost access.
    if (value.hasServedRows) this.#servedIn = value.lineage;
    const isHidden = !value.hasServedRows && this.#servedIn === value.lineage;
    this.#ports.onRows(error === null && !isLocal && !isHidden);
  }

  /** Applies nothing until the work has ended, and then reads the rows anew. */
  #pause(work: () => Promise<void>): void {
    this.#stopReading();
    this.#ports.onBehind();
    const { signal } = this.#stopped;
    void work()
      .catch((error: unknown) => {
        if (!signal.aborted) this.#space.environment.reportError(error);
      })
      .then(() => {
        if (!signal.aborted) this.#read();
      });
  }

  /** Whether the copy has moved to a lineage that lacks content of these updates. */
  #isUndone(gone: readonly StoredUpdate[], updates: readonly StoredUpdate[]): boolean {
    const { store, rows } = this.#space;
    if (gone.length === 0 || [null, originOf(store, rows.name)].includes(this.#lineage)) {
      return false;
    }
    const doc = docOf(updates.map(update => update.bytes()));
    return gone.some(update => [addsTo, erasesFrom].some(test => test(doc, update.bytes())));
  }

  /** A merge or a continuation can lack content too, and then the next batch brings it back. After a restore it must not. */
  async #checkRestore(): Promise<void> {
    const { store, environment } = this.#space;
    const { signal } = this.#stopped;
    const former = this.#lineage as string;
    while (!signal.aborted) {
      try {
        const asking =
          remoteOf(store)?.isRetired(former, signal) ??
          isRetired(store as unknown as Tabring, former);
        if (await asking) this.#ports.onEnd('restored');
        this.#lineage = null;
        return;
      } catch (error) {
        if (!isRetryable(error) && !hasLeft(error) && !signal.aborted) {
          environment.reportError(error);
        }
        await sleep(environment, RETRY_MS, signal);
      }
    }
  }

  #apply(updates: readonly StoredUpdate[], gone: readonly StoredUpdate[]): void {
    const { environment, merged } = this.#space;
    const { doc, origin, saver } = this.#ports;
    const former = this.#applied;
    const applied = new Map<string, StoredUpdate | null>();
    const applyAll = (): void => {
      for (const update of updates) {
        const known = former?.get(update.key);
        applied.set(update.key, known === undefined ? this.#applyOne(update) : known);
      }
      this.#applied = applied;
      if (gone.some(({ id }) => !merged.has(id))) saver.doubt();
    };
    // In one transaction, so that an editor draws once. Yjs throws the errors of observers at its end.
    guarded(environment, () => Y.transact(doc, applyAll, origin, false))();
    if (!former) saver.flush(); // Content from before the provider has waited for these rows.
  }

  #applyOne(update: StoredUpdate): StoredUpdate | null {
    try {
      Y.applyUpdate(this.#ports.doc, update.bytes(), this.#ports.origin);
      return update;
    } catch (cause) {
      const text = `the row ${update.id}/0 of the document ${this.#name} is not a valid Yjs update, and is skipped`;
      this.#space.environment.reportError(new CollectionError('invalid-row', text, { cause }));
      return null;
    }
  }
}
