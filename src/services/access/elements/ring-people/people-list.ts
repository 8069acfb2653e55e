import type { Client, Invitation, Person } from '../../client/index.ts';

const PAUSE_MS_MIN = 5_000;
/** A long list is read less often, because each reading is a transaction over all people. */
const PAUSE_MS_PER_PERSON = 50;

/** The people and invitations that one user may see. Gateways do not push them, so it reads them repeatedly. */
export class PeopleList {
  /** Null until the first answer. */
  people: readonly Person[] | null = null;
  invitations: readonly Invitation[] = [];
  /** Why the last reading has failed; null if it has not. */
  failure: unknown = null;

  readonly client: Client;
  readonly user: Client['user'];
  readonly #host: HTMLElement & { requestUpdate(): void };
  #reading: AbortController | undefined;
  #cancelTimer = (): void => {};

  constructor(host: HTMLElement & { requestUpdate(): void }, client: Client) {
    this.#host = host;
    this.client = client;
    this.user = client.user;
  }

  /** Replaces a reading in progress, whose answer may be older than the caller's change. */
  async read(): Promise<void> {
    this.stop();
    const { people, status } = this.client;
    if (status !== 'online') return;
    const { signal } = (this.#reading = new AbortController());
    try {
      const lists = await Promise.all([people.list({ signal }), people.invitations({ signal })]);
      signal.throwIfAborted();
      [this.people, this.invitations] = lists;
      this.failure = null;
    } catch (error) {
      if (signal.aborted) return;
      this.failure = error;
    }
    this.#host.requestUpdate();
    this.#readLater();
  }

  stop(): void {
    this.#reading?.abort();
    this.#cancelTimer();
  }

  #readLater(): void {
    const pauseMs = Math.max(PAUSE_MS_MIN, (this.people?.length ?? 0) * PAUSE_MS_PER_PERSON);
    this.#cancelTimer = this.client.environment.after(pauseMs, () => {
      if (document.hidden || !this.#host.checkVisibility()) this.#readLater();
      else void this.read();
    });
  }
}
