import type { Value } from '../../../index.ts';
import { codeOf } from '../../../kit/errors.ts';
import {
  endsRows,
  type Answer,
  type QueryHead,
  type Topic,
  type Update,
  type UpdateItem,
} from '../protocol/frames.ts';
import { isPerson, type User } from '../protocol/levels.ts';
import { ClientRows } from './client-rows.ts';
import { CopySource } from './copy-source.ts';
import { CursorsSource } from './cursors-source.ts';
import { copyDeliveries, Deliveries, type Member } from './deliveries.ts';
import { itemsSince, keyEdit } from './differences.ts';
import { denied } from './failures.ts';
import { PresenceSource } from './presence-source.ts';
import { QuerySource } from './query-source.ts';
import { ScopedQuery, scopeOf } from './reads.ts';
import { ReadsSource, sourceKey } from './reads-source.ts';
import type { Caller, Services } from './services.ts';
import type { Replaced, Source } from './source.ts';

/** What a user gets of a topic. Equal keys share a source; an empty one means `error`. */
type Grant = {
  readonly key: string;
  readonly open: (() => Source) | null;
  readonly error: unknown;
};

const NO_KEYS: readonly string[] = [];

/** A live query, an offline copy or a presence of one link. It sends what has changed. */
export class Subscription implements Member {
  readonly topic: Topic;
  readonly #id: number;
  readonly #caller: Caller;
  readonly #services: Services;
  readonly #deliveries: Deliveries;
  #held: { readonly key: string; readonly value: Source; release(): void } | null = null;
  #endView: (() => void) | null = null;
  /** Resolves when the source is up to date; null if it is. */
  #opening: Promise<void> | null = null;
  readonly #rows = new ClientRows();
  /** Those of the client's rows, until it is sent others. */
  #digests: Uint8Array | null;
  /** The order of a query's rows that the client was sent last. */
  #sentKeys = NO_KEYS;
  #isDue = false;
  /** The code of the error that the client was told last. */
  #toldCode: unknown = null;
  #own: { readonly state: Value; readonly pointer: Value } | null = null;
  #isStopped = false;

  constructor(id: number, topic: Topic, caller: Caller, services: Services) {
    this.topic = topic;
    this.#id = id;
    this.#caller = caller;
    this.#services = services;
    this.#digests = topic.type === 'presence' ? null : topic.digests;
    this.#deliveries =
      topic.type === 'copy' ? copyDeliveries(caller, services) : new Deliveries(caller, services);
    this.#deliveries.members.add(this);
    this.wake();
  }

  get needsMoment(): boolean {
    return this.topic.type === 'copy';
  }

  get isStarting(): boolean {
    return this.#opening !== null || (this.#rows.isNew && this.#toldCode === null);
  }

  get isPaced(): boolean {
    const mayWait = ['query', 'reads'].includes(this.topic.type) || !isPerson(this.#caller.user);
    return mayWait && this.#isDue && !this.#rows.isNew;
  }

  wake(): void {
    void this.#deliveries.next();
  }

  /** Resolves when the client has been sent a reading that began after this call. */
  async sync(keys: readonly string[] | null): Promise<void> {
    do {
      this.#follow(this.#caller.user);
      await this.#opening;
      await this.#held?.value.sync(keys);
      await this.#deliveries.next();
    } while (this.#opening);
  }

  present(state: Value, pointer: Value): void {
    this.#own = { state, pointer };
    this.wake();
  }

  stop(): void {
    this.#isStopped = true;
    this.#deliveries.members.delete(this);
    this.#release();
  }

  draft(): ((user: User) => Promise<void>) | null {
    const grant = this.#follow(this.#caller.user);
    if (this.#opening) return null;
    const source = this.#held?.value;
    const error = source ? source.error : grant.error;
    const code = codeOf(error) ?? error;
    const isNews = code !== this.#toldCode || (error === null && (this.#isDue || this.#rows.isNew));
    if (!isNews && !(source && this.#own)) return null;
    const update = source && error === null ? this.#updateOf(source) : null;
    if (update) this.#isDue = false;
    return async user => {
      const held = this.#held;
      if (this.#follow(user).key !== grant.key || held?.value !== source || this.#isStopped) return;
      if (this.#own) this.#setOwn({ user: user.isRemoved ? null : user.id, ...this.#own });
      if (!isNews) return;
      this.#toldCode = code;
      if (update || endsRows(code)) this.#digests = null;
      if (endsRows(code)) this.#rows.forget();
      if (update) this.#rows.onSent();
      if (update) return this.#caller.answer(this.#id, this.#withKeyEdit(update));
      return this.#caller.refuse(this.#id, error);
    };
  }

  readonly #onChange = (replaced: Replaced): void => {
    // The client drops its rows after such an error, and needs all of them afterwards.
    if (endsRows(codeOf(this.#held?.value.error))) this.#rows.forget();
    this.#rows.onChange(replaced);
    this.#isDue = true;
    this.wake();
  };

  #updateOf({ entries, head }: Source): Answer & { readonly value: Update } {
    const dirty = this.#rows.draft(entries);
    if (!dirty && this.topic.type !== 'presence') {
      return { items: itemsSince(this.#digests, entries), value: { isWhole: false, head } };
    }
    const items = Array.from(dirty ?? entries.keys(), (key): UpdateItem => [
      key,
      entries.get(key) ?? null,
    ]);
    return { items, value: { isWhole: !dirty, head } };
  }

  #withKeyEdit(update: Answer & { readonly value: Update }): Answer {
    if (this.topic.type !== 'query') return update;
    const { keys, end } = update.value.head as QueryHead<string>;
    const head: QueryHead = { keys: keyEdit(this.#sentKeys, keys), end };
    this.#sentKeys = keys;
    return { items: update.items, value: { isWhole: false, head } };
  }

  /** Moves to the source for this user, if that is another one. */
  #follow(user: User): Grant {
    const grant = grantOf(this.#services, this.topic, user);
    const { key, open } = grant;
    if (this.#isStopped || key === (this.#held?.key ?? '')) return grant;
    // First, so that the rows that both sources need stay loaded.
    const held = open && { key, ...this.#services.sources.take(key, open) };
    // After a change of the user's groups, a copy gets only the rows that differ.
    if (this.topic.type === 'copy' && this.#held) this.#rows.leave(this.#held.value.entries);
    else this.#rows.forget();
    this.#release();
    this.#held = held;
    held?.value.listeners.add(this.#onChange);
    if (held?.value instanceof CopySource) {
      this.#endView = this.#services.sections.view(this.#caller, held.value.sections);
    }
    // A shared source may be behind what this client has read elsewhere.
    const opening: Promise<void> = Promise.resolve(held?.value.sync(null)).then(() => {
      if (this.#opening === opening) this.#opening = null;
      return this.wake();
    });
    this.#opening = opening;
    return grant;
  }

  #release(): void {
    const held = this.#held;
    if (!held) return;
    held.value.listeners.delete(this.#onChange);
    this.#setOwn(null);
    this.#held = null;
    this.#endView?.();
    this.#endView = null;
    held.release();
  }

  #setOwn(entry: Parameters<PresenceSource['set']>[2]): void {
    const source = this.#held?.value;
    const isPresence = source instanceof PresenceSource || source instanceof CursorsSource;
    if (!isPresence || this.topic.type !== 'presence') return;
    if (entry) this.#own = null;
    // With the device in its name, no other device can replace the entry.
    source.set(this, `${this.#caller.device}/${this.topic.member}`, entry);
  }
}

export function grantOf(services: Services, topic: Topic, user: User): Grant {
  const { ring, rules, limits, sections, reporter } = services;
  try {
    if (topic.type === 'presence') {
      rules.checkPresence(topic.name, user);
      const parts = [topic.type, topic.name];
      const open = (): PresenceSource => new PresenceSource(ring, topic.name, reporter);
      const scope = rules.cursorScope(topic.name, user);
      if (scope.length === 0) return granted(parts, open);

      return granted([...parts, scope], () => {
        const { value, release } = services.sources.take(JSON.stringify(parts), open);
        return new CursorsSource({ value: value as PresenceSource, release }, scope);
      });
    }
    if (topic.type === 'reads') {
      return granted(sourceKey(topic, user), () => new ReadsSource(services, topic, user));
    }
    const served = rules.collection(topic.collection);
    const { context, list = true } = served;
    const scope = scopeOf(rules, served, user);
    if (topic.type === 'query') {
      const query = new ScopedQuery(served, topic.query, scope, limits);
      const size = topic.longSize ?? topic.size;
      // Visitors and people share no list, so that visitors cannot use up the rows of people.
      const whom = isPerson(user) ? 'people' : 'visitors';
      const room = { held: services.listRows[whom], rowCountMax: limits[whom].listRows };
      return granted(
        [topic.type, query.name, size, whom],
        () => new QuerySource(ring, query, size, room),
      );
    }
    if (!list) throw denied();
    return granted(
      [topic.type, context.name, scope],
      () => new CopySource(sections, context, scope, limits),
    );
  } catch (error) {
    return { key: '', open: null, error };
  }
}

function granted(parts: readonly unknown[], open: () => Source): Grant {
  return { key: JSON.stringify(parts), open, error: null };
}
