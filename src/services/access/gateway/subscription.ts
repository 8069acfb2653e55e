import type { Value } from '../../../index.ts';
import { codeOf } from '../../../kit/errors.ts';
import type { Topic, Update } from '../protocol/frames.ts';
import type { User } from '../protocol/levels.ts';
import { Rounds } from '../rounds.ts';
import { CopySource, WholeCopy } from './copy-source.ts';
import { denied } from './failures.ts';
import { PresenceSource } from './presence-source.ts';
import { QuerySource } from './query-source.ts';
import { ScopedQuery, scopeOf } from './reads.ts';
import type { Caller, Services } from './services.ts';
import type { Source } from './source.ts';

/** What a user gets of a topic. Equal keys share a source; an empty one means `error`. */
type Grant = {
  readonly key: string;
  readonly open: (() => Source) | null;
  readonly error: unknown;
};

/** A live query, an offline copy or a presence of one link. It sends what has changed, after the user is confirmed. */
export class Subscription {
  readonly topic: Topic;
  readonly #id: number;
  readonly #caller: Caller;
  readonly #services: Services;
  readonly #deliveries = new Rounds(() => this.#deliver());
  #held: { readonly key: string; readonly value: Source; release(): void } | null = null;
  /** The keys that the client lacks; null for all. */
  #dirty: Set<string> | null = null;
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
    this.wake();
  }

  wake(): void {
    void this.#deliveries.next();
  }

  /** Resolves when the client has been sent a reading that began after this call. */
  async sync(keys: readonly string[] | null): Promise<void> {
    await (this.#held ? undefined : this.#deliveries.next());
    await this.#held?.value.sync(keys);
    await this.#deliveries.next();
  }

  present(state: Value, pointer: Value): void {
    this.#own = { state, pointer };
    this.wake();
  }

  stop(): void {
    this.#isStopped = true;
    this.#release();
  }

  readonly #onChange = (keys: readonly string[]): void => {
    for (const key of keys) this.#dirty?.add(key);
    this.#isDue = true;
    this.wake();
  };

  async #deliver(): Promise<void> {
    try {
      // Changes that arrive meanwhile join this update.
      if (this.#isDue && this.#dirty !== null && this.topic.type === 'query')
        await this.#caller.pace();
      while (!this.#isStopped && !(await this.#tryDelivery()));
    } catch (error) {
      if (!this.#caller.signal.aborted) this.#services.reporter.reportError(error);
    }
  }

  /** False if the user has changed, so that what was read must not be sent. */
  async #tryDelivery(): Promise<boolean> {
    const grant = this.#grant(this.#caller.user);
    if (grant.key !== (this.#held?.key ?? '')) await this.#follow(grant);
    if (this.#isStopped) return true;
    const source = this.#held?.value;
    const error = source ? source.error : grant.error;
    const isNews =
      error === null
        ? this.#isDue || this.#dirty === null
        : (codeOf(error) ?? error) !== this.#toldCode;
    if (!isNews && !(source && this.#own)) return true;
    const keys = error === null ? [...(this.#dirty ?? source?.entries.keys() ?? [])] : [];
    const items = keys.map(key => [key, source?.entries.get(key) ?? null]);
    const update: Update = { isWhole: this.#dirty === null, head: source?.head ?? null };
    this.#dirty = error === null ? new Set() : null;
    this.#isDue = false;
    const user = await this.#caller.confirm();
    if (this.#isStopped) return true;
    if (this.#grant(user).key !== grant.key) {
      this.#dirty = null;
      return false;
    }
    if (this.#own) this.#setOwn({ user: user.isRemoved ? null : user.id, ...this.#own });
    if (!isNews) return true;
    this.#toldCode = error === null ? null : (codeOf(error) ?? error);
    await (error === null
      ? this.#caller.answer(this.#id, { items, value: update })
      : this.#caller.refuse(this.#id, error));
    return true;
  }

  async #follow({ key, open }: Grant): Promise<void> {
    this.#release();
    this.#dirty = null;
    if (!open) return;
    const held = (this.#held = { key, ...this.#services.sources.take(key, open) });
    held.value.listeners.add(this.#onChange);
    // A shared source may be behind what this client has read elsewhere.
    await held.value.sync(null);
  }

  #release(): void {
    const held = this.#held;
    if (!held) return;
    held.value.listeners.delete(this.#onChange);
    this.#setOwn(null);
    this.#held = null;
    held.release();
  }

  #setOwn(entry: Parameters<PresenceSource['set']>[2]): void {
    const source = this.#held?.value;
    if (!(source instanceof PresenceSource) || this.topic.type !== 'presence') return;
    if (entry) this.#own = null;
    // With the device in its name, no other device can replace the entry.
    source.set(this, `${this.#caller.device}/${this.topic.member}`, entry);
  }

  #grant(user: User): Grant {
    return grantOf(this.#services, this.topic, user);
  }
}

export function grantOf(services: Services, topic: Topic, user: User): Grant {
  const { ring, rules, limits, copies, reporter } = services;
  try {
    if (topic.type === 'presence') {
      rules.checkPresence(topic.name, user);
      return granted(
        [topic.type, topic.name],
        () => new PresenceSource(ring, topic.name, reporter),
      );
    }
    const served = rules.collection(topic.collection);
    const { context, list = true } = served;
    const scope = scopeOf(rules, served, user);
    if (topic.type === 'query') {
      const query = new ScopedQuery(served, topic.query, scope, limits);
      return granted(
        [topic, scope],
        () => new QuerySource(ring.environment, query, topic.size, context.key),
      );
    }
    if (!list) throw denied();
    const whole = () => copies.take(context.name, () => new WholeCopy(context));
    return granted([topic, scope], () => new CopySource(whole(), scope, limits));
  } catch (error) {
    return { key: '', open: null, error };
  }
}

function granted(parts: readonly unknown[], open: () => Source): Grant {
  return { key: JSON.stringify(parts), open, error: null };
}
