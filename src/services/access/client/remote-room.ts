import type { Environment, PeerId, Value } from '../../../index.ts';
import { randomHex } from '../../../kit/bytes.ts';
import { isValue } from '../../../kit/codec.ts';
import { codeOf } from '../../../kit/errors.ts';
import { Listeners } from '../../../kit/listeners.ts';
import { sizeOf } from '../../../kit/value-size.ts';
import type { Member } from '../../collections/index.ts';
import { AccessError } from '../errors.ts';
import { PRESENCE_BYTES_MAX, type Answer, type Update } from '../protocol/frames.ts';
import type { Connection } from './connection.ts';
import { Entries } from './entries.ts';

const INTERVAL_MS = 40;
const DEPTH_MAX = 32;
const GROUP_ID = /\b[0-9a-f]{24}\b/;

type Entry = { readonly user: string | null; readonly state: Value; readonly pointer: Value };

/** A client's part in one presence name. It is present while it has a listener. */
export class RemoteRoom {
  readonly members: { others: readonly Member<Value, Value>[] } = { others: [] };
  readonly #connection: Connection;
  readonly #name: string;
  readonly #member: string;
  readonly #own: string;
  readonly #listeners: Listeners;
  readonly #entries = new Entries<Entry>();
  /** Unchanged members keep their identity. */
  readonly #shown = new WeakMap<Entry, Member<Value, Value>>();
  #subscription: ReturnType<Connection['subscribe']> | null = null;
  #environment: Environment;
  #state: Value = null;
  #pointer: Value = null;
  #cancelSend: (() => void) | undefined;

  constructor(connection: Connection, name: string, device: string) {
    this.#connection = connection;
    this.#name = name;
    this.#environment = connection.environment;
    this.#member = randomHex(this.#environment, 8);
    this.#own = `${device}/${this.#member}`;
    this.#listeners = new Listeners(this.#environment);
    connection.signal.addEventListener('abort', () => this.#leave());
  }

  set(state: Value, environment: Environment): void {
    checkSize(state, this.#pointer);
    this.#state = structuredClone(state);
    this.#environment = environment;
    this.#sendSoon();
  }

  point(pointer: Value): void {
    checkSize(this.#state, pointer);
    this.#pointer = structuredClone(pointer);
    this.#sendSoon();
  }

  listen(listener: () => void): () => void {
    if (!this.#subscription && !this.#connection.signal.aborted) this.#enter();
    const remove = this.#listeners.add(listener);
    return () => {
      remove();
      if (this.#listeners.size === 0) this.#leave();
    };
  }

  async announced(): Promise<void> {}

  #enter(): void {
    this.#subscription = this.#connection.subscribe(
      () => ({ type: 'presence', name: this.#name, member: this.#member }),
      {
        onAnswer: answer => this.#onUpdate(answer),
        onLost: () => this.#clear(),
        onError: error => {
          this.#clear();
          // A visitor's page is usually open before the invitation is accepted, and the gateway then admits it.
          // So is the page of a group that the user has just left.
          const { level, groups } = this.#connection.user;
          const group = GROUP_ID.exec(this.#name)?.[0];
          const isOutside = group !== undefined && !groups[group];
          const isExpected = codeOf(error) === 'denied' && (isOutside || level === 'visitor');
          if (!isExpected) this.#environment.reportError(error);
        },
      },
    );
  }

  #leave(): void {
    this.#subscription?.stop();
    this.#subscription = null;
    this.#cancelSend?.();
    this.#cancelSend = undefined;
    this.#clear();
  }

  #onUpdate(answer: Answer): void {
    const keys = this.#entries.apply(answer.items, answer.value);
    if ((answer.value as Update).isWhole) this.#sendSoon();
    if (keys.some(key => key !== this.#own)) this.#show();
  }

  #clear(): void {
    this.#entries.clear();
    if (this.members.others.length > 0) this.#show();
  }

  #show(): void {
    this.#entries.delete(this.#own);
    this.members.others = Array.from(this.#entries, ([peer, entry]) => {
      const member = this.#shown.get(entry) ?? { peer: peer as PeerId, ...entry };
      this.#shown.set(entry, member);
      return member;
    });
    this.#listeners.emit();
  }

  #sendSoon(): void {
    const id = this.#subscription?.id;
    if (id === undefined) return;
    this.#cancelSend ??= this.#connection.environment.after(INTERVAL_MS, () => {
      this.#cancelSend = undefined;
      this.#connection.send({ type: 'present', id, state: this.#state, pointer: this.#pointer });
    });
  }
}

function checkSize(state: Value, pointer: Value): void {
  const both = [state, pointer];
  if (isValue(both, DEPTH_MAX) && sizeOf(both) <= PRESENCE_BYTES_MAX) return;
  throw new AccessError(
    'invalid-argument',
    `the state and the pointer of a client must be plain values of at most ${PRESENCE_BYTES_MAX} bytes together`,
  );
}
