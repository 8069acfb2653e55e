import type { ViewError } from '../../../kit/errors.ts';
import { Listeners } from '../../../kit/listeners.ts';
import { markOf, type ViewAnswer } from '../../../kit/views.ts';
import { sleep } from '../../../kit/waiting.ts';
import { ReadLinkError, unreachable } from '../errors.ts';
import { accessOf, type ReadAccess } from '../read-secret.ts';
import { unsealView, type Content } from '../sealed-view.ts';
import type { Copy, ReaderSite } from './reader-site.ts';

/** The pause after a failure doubles up to the maximum. A thousand readers must not rush a server that returns. */
const RETRY_MS = 500;
const RETRY_MS_MAX = 10_000;

/** The least time between two requests that have brought nothing, in case a proxy does not let them wait. */
const IDLE_MS = 1_000;

const ENDINGS = {
  withdrawn: 'this link has been withdrawn: ask for a new one',
  'secret-changed':
    "this link has ended, because the group's secret has been changed: ask for a new one",
  'vault-deleted': 'this link has ended, because the group has been deleted',
  'vault-detached': 'this link has ended, because the group has taken its data off the server',
};

/**
 * - `connecting`: the server has not answered yet. The rows, if any, are this browser's copy.
 * - `online`: the view follows the server.
 * - `offline`: the server does not answer, or has no valid view. The last rows stay, and the view keeps trying.
 * - `ended`: the link has ended, or is damaged. There are no rows.
 * - `closed`: `close` was called.
 */
export type ViewStatus = 'connecting' | 'online' | 'offline' | 'ended' | 'closed';

/** An immutable snapshot of a view's state. */
export interface ViewState {
  readonly status: ViewStatus;
  /** When the rows were published, by the clock of that member; null while there are none. */
  readonly publishedAtMs: number | null;
  /** Whether the members may have later rows, which they could not publish. */
  readonly isOutdated: boolean;
  /** Why the view is offline or has ended; null otherwise. */
  readonly error: ViewError | null;
}

export const CONNECTING: ViewState = {
  status: 'connecting',
  publishedAtMs: null,
  isOutdated: false,
  error: null,
};

function isEnding(status: string): status is keyof typeof ENDINGS {
  return Object.hasOwn(ENDINGS, status);
}

/** Follows one view at its server, and keeps the latest content that a member has signed. */
export class ViewFeed {
  state: ViewState = CONNECTING;
  /** Null before the first one, and after the link has ended. */
  content: Content | null = null;
  /** Called when the state or the content has changed. */
  readonly listeners: Listeners;
  readonly site: ReaderSite;
  readonly #ended = new AbortController();
  readonly #stopped = new AbortController();
  #access: ReadAccess | undefined;
  /** The mark of the last answer. */
  #known = '';
  /** Copies are saved in order, so that none outlasts the end of its link. */
  #saving: Promise<void> = Promise.resolve();

  constructor(site: ReaderSite, secret: string) {
    this.site = site;
    this.listeners = new Listeners(site.environment);
    this.#follow(secret).catch((error: unknown) => {
      if (error instanceof ReadLinkError) this.#end(error);
      else site.environment.reportError(error);
    });
  }

  /** Fires with the reason when the link has ended. */
  get ended(): AbortSignal {
    return this.#ended.signal;
  }

  /** Fires with the reason when the link has ended, or the view is closed. */
  get stopped(): AbortSignal {
    return this.#stopped.signal;
  }

  close(): void {
    if (this.stopped.aborted) return;
    this.#stopped.abort(new ReadLinkError('aborted', 'the view is closed'));
    this.#show({ status: 'closed', error: null });
  }

  /** Null if the server lacks this piece of an attachment. Rejects with `unreachable`. */
  async piece(name: string, signal: AbortSignal): Promise<Uint8Array | null> {
    const { place } = this.#access as ReadAccess;
    const answer = await this.site.line.ask(place, { type: 'piece', name }, signal);
    if (!answer || answer.status === 'busy') throw unreachable();
    return answer.bytes ?? null;
  }

  async #follow(secret: string): Promise<void> {
    const { site, stopped } = this;
    const { environment } = site;
    const access = await environment.external(accessOf(secret));
    this.#access = access;
    await this.#showCopy(access);

    let failureCount = 0;
    for (let isFirst = true; !stopped.aborted; isFirst = false) {
      // A browser has six connections to a server without HTTP/2, so a hidden page must not wait on one.
      if (!isFirst) await site.whenVisible(stopped);

      let pauseMs: number;
      try {
        pauseMs = await this.#ask(access, !isFirst && failureCount === 0);
        failureCount = 0;
      } catch (error) {
        if (stopped.aborted) return;
        if (!(error instanceof ReadLinkError)) throw error;

        // A busy server turns a part of a crowd away, which should not be told that it is offline.
        const isFirstMiss = error.code === 'unreachable' && failureCount === 0 && !isFirst;
        if (!isFirstMiss) this.#show({ status: 'offline', error });
        pauseMs = Math.min(RETRY_MS * 2 ** failureCount, RETRY_MS_MAX);
        failureCount += 1;
      }
      if (pauseMs > 0) await sleep(environment, pauseMs * (1 + environment.random() / 2), stopped);
    }
  }

  async #showCopy(access: ReadAccess): Promise<void> {
    const copy = await this.site.loadCopy(access.place);
    if (!copy) return;

    // A damaged copy is replaced by the server's view.
    const content = await this.#unseal(access, copy.bytes).catch(() => null);
    if (!content || this.stopped.aborted) return;

    this.content = content;
    this.#known = copy.mark;
    this.#show({ isOutdated: copy.mark.startsWith('outdated') });
  }

  /** Makes one request, and returns the pause before the next. */
  async #ask(access: ReadAccess, waits: boolean): Promise<number> {
    const { environment, line } = this.site;
    const known = this.#known;
    const startMs = environment.now();
    const answer = await line.ask(access.place, { type: 'read', known, waits }, this.stopped);
    this.stopped.throwIfAborted();
    if (!answer) throw unreachable();

    await this.#take(access, answer);
    const isIdle = waits && this.#known === known;
    return answer.pauseMs ?? (isIdle ? startMs + IDLE_MS - environment.now() : 0);
  }

  async #take(access: ReadAccess, answer: ViewAnswer): Promise<void> {
    const { status, bytes } = answer;
    const mark = markOf(answer);
    if (isEnding(status)) {
      this.#save(access, null);
      return this.#end(new ReadLinkError(status, ENDINGS[status]));
    }
    if (status === 'missing') {
      this.#known = mark;
      const text = 'the server has no view for this link: a member must open the group';
      return this.#show({ status: 'offline', error: new ReadLinkError('not-found', text) });
    }
    if (status !== 'shown' && status !== 'outdated') throw unreachable();

    const content = bytes && (await this.#unseal(access, bytes));
    this.stopped.throwIfAborted();
    // The server may send an earlier view: after its folder was put back, or on purpose.
    if (content && content.number > (this.content?.number ?? -1)) {
      this.content = content;
      this.#save(access, { mark, bytes });
    }
    if (!this.content) throw unreachable();

    this.#known = mark;
    this.#show({ status: 'online', isOutdated: status === 'outdated', error: null }, !!content);
  }

  #unseal(access: ReadAccess, bytes: Uint8Array): Promise<Content> {
    return this.site.environment.external(unsealView(access, bytes));
  }

  #save({ place }: ReadAccess, copy: Copy | null): void {
    this.#saving = this.#saving.then(() => this.site.saveCopy(place, copy));
  }

  #end(error: ReadLinkError): void {
    if (this.stopped.aborted) return;
    this.content = null;
    this.#stopped.abort(error);
    this.#ended.abort(error);
    this.#show({ status: 'ended', isOutdated: false, error });
  }

  #show(change: Partial<ViewState>, hasNewRows = false): void {
    const former = this.state;
    const next = { ...former, ...change, publishedAtMs: this.content?.atMs ?? null };
    const isSame =
      next.status === former.status &&
      next.publishedAtMs === former.publishedAtMs &&
      next.isOutdated === former.isOutdated &&
      next.error?.code === former.error?.code;
    if (!isSame) this.state = next;
    if (!isSame || hasNewRows) this.listeners.emit();
  }
}
