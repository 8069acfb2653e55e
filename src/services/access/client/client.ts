import type { Environment, Lineage } from '../../../index.ts';
import { randomHex } from '../../../kit/bytes.ts';
import { closing, Resource, type Closing } from '../../../kit/closing.ts';
import { Listeners, reporterOf } from '../../../kit/listeners.ts';
import { inMicrotask } from '../../../kit/microtask.ts';
import { reportOutsideWrite } from '../../../kit/transactions.ts';
import { setProgress, withTimeout, type WaitOptions } from '../../../kit/waiting.ts';
import { countWrites, hasWrites, trackWrite, writesEnded, writesOf } from '../../../kit/writes.ts';
import type { PendingAction } from '../../collections/index.ts';
import {
  isSameValue,
  recordsDevice,
  REMOTE,
  revivers,
  withEngine,
  type RemoteRooms,
} from '../../collections/remote/client-side.ts';
import type { Dialer } from '../channels/channel.ts';
import { AccessError, checks } from '../errors.ts';
import { Groups } from '../groups.ts';
import { People } from '../people.ts';
import type { Answer, Call } from '../protocol/frames.ts';
import { VISITOR, type User } from '../protocol/levels.ts';
import { checkCrypto, hashOf, rawKey } from '../protocol/proof.ts';
import { FilesOnDemand, type ClientFiles } from './client-files.ts';
import { Connection, TIMEOUT_MS, type ClientStatus } from './connection.ts';
import { errorOf } from './handshake.ts';
import { countStoredEdits, givenIdentity, storedIdentity, type Identity } from './identity.ts';
import { checkHeldEdits, sendLastEdits } from './last-edits.ts';
import { needsRing, RemoteCollection, unsupported } from './remote-collection.ts';
import { RemoteRoom } from './remote-room.ts';
import { clientLineage, RemoteSender, ringLineage } from './remote-sender.ts';
import { wholeRows } from './whole-rows.ts';

/** The options that `connect` and `gateway.connect` have in common. */
export interface DeviceOptions extends WaitOptions {
  /** Names another identity in the same browser, with its own key and outbox. */
  readonly device?: string | undefined;
  /** An ECDSA P-256 key pair that the application keeps, as Node must. The outbox is then in memory. */
  readonly keys?: CryptoKeyPair | undefined;
  /** Gets the errors that belong to no call, such as that of a listener. Default: `reportError`. */
  readonly onError?: ((error: unknown) => void) | undefined;
  /** Whether the browser asks before it unloads the page while a write is neither saved nor committed. Default true. */
  readonly confirmClose?: boolean | undefined;
}

/** Options of `accept`. */
export interface AcceptOptions extends WaitOptions {
  /** The person's name, of at most 200 characters. `people.list` returns it. */
  readonly name?: string | undefined;
}

/** Options of `forget`. */
export interface ForgetOptions extends WaitOptions {
  /** Discards the edits that are not committed. Without it, the call then rejects with `unsent`. Default false. */
  readonly force?: boolean | undefined;
}

export interface ClientParts {
  readonly network: string;
  readonly version: number;
  /** For a client in the page of its gateway. `owner` counts the client's writes too, and `closed` ends the wait for them. */
  readonly gateway?: { readonly owner: object; readonly closed: AbortSignal } | undefined;
  readonly environment: Environment;
  address(): string;
  dialer(onError: (error: unknown) => void): Promise<Dialer>;
  /** Replaces the browser's storage. */
  readonly identity?: ((device: string) => Promise<Identity>) | undefined;
  /** Calls back when another attempt may succeed. Returns an unsubscribe function. */
  onDue?(retry: () => void): () => void;
}

type EventType = 'statuschange' | 'userchange' | 'outdated';

/** How long `connect` waits for the first attempt of a new device. */
const FIRST_WAIT_MS = 5_000;

export async function openClient(options: DeviceOptions, parts: ClientParts): Promise<Client> {
  const { device = '', keys, onError, confirmClose = true } = checks.wait(options);
  checks.optional('string', { device });
  checks.optional('function', { onError });
  checks.optional('boolean', { confirmClose });
  checkCrypto();
  const environment = { ...parts.environment, ...reporterOf(parts.environment, onError) };
  return withTimeout(environment, options, AccessError, async signal => {
    const identity = keys
      ? givenIdentity(keys)
      : await (parts.identity?.(device) ?? storedIdentity(parts.network, device));
    const deviceKey = await environment.external(rawKey(identity.keys.publicKey));
    const id = await environment.external(hashOf(deviceKey));
    const dialer = await parts.dialer(environment.reportError);
    const credentials = { ...parts, environment, deviceKey, privateKey: identity.keys.privateKey };
    const connection = new Connection(
      credentials,
      dialer,
      { ...VISITOR, ...identity.user },
      environment,
    );
    const client = new Client(parts, connection, identity, id);
    countWrites(client, parts.gateway?.owner, confirmClose);
    // `status` and `error` tell the outcome.
    const first = () =>
      withTimeout(environment, { signal, timeoutMs: FIRST_WAIT_MS }, AccessError, () =>
        connection.reach(),
      );
    if (!identity.user) await Promise.allSettled([first()]);
    if (signal.aborted) await client.close();
    return client;
  });
}

/** A participant without replicas. Pass it to `collection`, `actions`, `outbox` and `Presence` in place of a ring. */
export class Client extends Resource {
  /** The id of this device: the hash of its public key. */
  readonly device: string;
  /** The people of the network, as far as the user may see them. */
  readonly people: People;
  /** The groups that the user is in, or manages. */
  readonly groups: Groups;
  /** Saves the files of attachments, and reports their uploads. */
  readonly files: ClientFiles;
  /** The clock and randomness that collections use. */
  readonly environment: Environment;
  /** Begins the names of this device's databases. Null if it keeps nothing in the browser. */
  readonly storagePrefix: string | null;
  readonly #parts: ClientParts;
  readonly #connection: Connection;
  readonly #identity: Identity;
  readonly #files: FilesOnDemand;
  readonly #listeners: Readonly<Record<EventType, Listeners>>;
  readonly #stops: (() => unknown)[] = [];
  readonly #forgotten = new AbortController();
  #told: { status: ClientStatus; message: string | undefined; isOutdated: boolean };
  #user: User;
  #remembered: Promise<void> | undefined;
  /** The result of `close`, which begins with the wait for the last writes. */
  #closing: Closing | undefined;
  #stopped: Closing | undefined;

  /** Use `connect` to create a client. */
  constructor(parts: ClientParts, connection: Connection, identity: Identity, device: string) {
    super();
    const { environment } = connection;
    this.device = device;
    this.environment = environment;
    this.storagePrefix = identity.storagePrefix;
    this.people = new People((call, options) => {
      // A repetition of the other calls changes nothing.
      const needsNonce = call.type === 'invite' || call.type === 'setLevel';
      const sent = needsNonce ? { ...call, nonce: randomHex(environment, 16) } : call;
      const isOwn = 'id' in call && (call.id === device || call.id === this.#user.id);
      // As with `forget`, edits must not keep a device from signing out in time.
      return isOwn ? this.#callAfterEdits(sent, options, 0.5) : connection.call(sent, options);
    }, this);
    this.groups = new Groups((call, options) => {
      const sent = { type: 'groups', call, nonce: randomHex(environment, 16) } as const;
      const isOwn = call.type === 'leave' || ('person' in call && call.person === this.#user.id);
      return isOwn ? this.#callAfterEdits(sent, options, 1) : connection.call(sent, options);
    }, this);
    this.#files = new FilesOnDemand(this, connection);
    this.files = this.#files.calls;
    this.#parts = parts;
    this.#connection = connection;
    this.#identity = identity;
    this.#user = connection.user;
    this.#told = { status: connection.status, message: undefined, isOutdated: false };
    const create = (): Listeners => new Listeners(environment);
    this.#listeners = { statuschange: create(), userchange: create(), outdated: create() };
    connection.listeners.add(() => this.#onChange());
    const stops = [
      parts.onDue?.(() => connection.hurry()),
      identity.onForgotten?.(() => void this.#stopForgotten()),
    ];
    this.#stops.push(...stops.filter(stop => stop !== undefined));
    for (const name of ['AccessError', 'Refusal']) revivers.set(name, errorOf);
    Object.defineProperty(this, REMOTE, { value: this.#remote() });
    setProgress(this, () => this.#connection.partCount);
  }

  /** The user that a gateway has named last, also in an earlier visit; a visitor after `forget`. Each change creates a new object. */
  get user(): User {
    return this.#forgotten.signal.aborted ? VISITOR : this.#user;
  }

  get status(): ClientStatus {
    return this.#connection.status;
  }

  /** Why the client is offline; null otherwise. */
  get error(): Error | null {
    return this.status === 'offline' ? this.#connection.error : null;
  }

  /** Whether the gateway has a higher `version` than this page, which should then be reloaded. */
  get isOutdated(): boolean {
    return (this.#connection.welcome?.version ?? 0) > this.#parts.version;
  }

  /** The history that the gateway's data belongs to. The outbox compares it with the one that it has seen. */
  get lineage(): Lineage {
    const { lineage = '', isContinuation = false } = this.#connection.welcome ?? {};
    const address = this.#parts.address();
    const hasMerged: Lineage['hasMerged'] = async (id, options = {}) =>
      id.startsWith(address) &&
      (await this.#connection.callOnce({ type: 'hasMerged', lineage: ringLineage(id) }, options))
        .value === true;
    return { id: clientLineage(address, lineage), isContinuation, hasMerged };
  }

  /** Calls back when `status` or `error`, `user`, or `isOutdated` has changed. Returns an unsubscribe function. */
  on(type: 'statuschange' | 'userchange' | 'outdated', listener: () => void): () => void {
    if (!Object.hasOwn(this.#listeners, type)) {
      throw checks.refusal('the event type', "'statuschange', 'userchange' or 'outdated'", type);
    }
    return this.#listeners[type].add(checks.type('listener', listener, 'function'));
  }

  /**
   * Makes this device one of the invited person, or its person a member of a group, and returns the user. Call it from a button, never on page load: a
   * link could otherwise make a visitor work under another person's id.
   */
  async accept(
    invitation: string | { readonly secret: string },
    options: AcceptOptions = {},
  ): Promise<User> {
    reportOutsideWrite('client.accept');
    const secret: unknown = typeof invitation === 'object' ? invitation?.secret : invitation;
    if (typeof secret !== 'string') {
      throw checks.refusal('the invitation', 'its secret', invitation);
    }
    if (!/^[0-9a-f]{64}$/.test(secret)) {
      throw new AccessError(
        'invalid-invitation',
        'the secret of an invitation has 64 hexadecimal digits: the link may be cut off',
      );
    }
    const { name = '' } = checks.wait(options);
    if (typeof name !== 'string' || name.length > 200 || !name.isWellFormed()) {
      throw checks.refusal('name', 'a string of at most 200 characters', name);
    }
    await trackWrite(this, this.#connection.call({ type: 'accept', secret, name }, options));
    await this.#remembered;
    return this.#user;
  }

  /**
   * Tries to send the pending edits. Then it closes the client, and deletes this device's key, outbox, saved files and
   * offline copies. If edits are not committed, it rejects with `unsent`; with `force` it resolves to them. The person is not changed.
   */
  async forget(options: ForgetOptions = {}): Promise<readonly PendingAction[]> {
    const { force = false, timeoutMs = Infinity } = checks.wait(options);
    checks.type('force', force, 'boolean');
    return withTimeout(this.environment, options, AccessError, async signal => {
      if (!force) await checkHeldEdits(this);

      // A closed client can send nothing, but its stored edits would be sent in the next visit.
      const isClosed = !force && this.status === 'closed';
      const terms = { signal, force, limitMs: timeoutMs / 2 };
      const unsent = isClosed ? [] : await sendLastEdits(this, this.#connection, terms);
      const count = isClosed ? await countStoredEdits(this.#identity) : unsent.length;
      signal.throwIfAborted();

      if (!force && count > 0) {
        const text = `nothing was deleted, because edits of the outbox are not committed (${count}); force: true discards them`;
        throw new AccessError('unsent', text);
      }

      await this.#stopForgotten();
      await this.#identity.forget();
      return unsent;
    });
  }

  /** Lets the writes that were already called finish and sends the outbox, within ten seconds, and ends the link. Offline, saved actions stay in the outbox. */
  close(): Closing {
    if (this.#closing) return this.#closing;
    const writes = writesOf(this);
    if (this.#stopped || !writes || !hasWrites(writes)) return this.#stop();
    const wait = { signal: this.#parts.gateway?.closed, timeoutMs: TIMEOUT_MS };
    const stop = (): Closing => this.#stop(); // Writes that are late reject with `aborted`.
    this.#closing = closing(
      this.environment,
      withTimeout(this.environment, wait, AccessError, () => writesEnded(writes)).then(stop, stop),
    );
    return this.#closing;
  }

  /** Throws `unsupported`: a client reads only collections. */
  partition(): never {
    throw needsRing();
  }

  /** Rejects with `unsupported`: define an action instead. */
  async transaction(): Promise<never> {
    throw unsupported('transactions');
  }

  #stopForgotten(): Closing {
    const wasPerson = this.user.id !== null;
    this.#forgotten.abort(new AccessError('denied', 'this device was forgotten: connect again'));
    if (wasPerson) this.#listeners.userchange.emit();
    return this.#stop();
  }

  #stop(): Closing {
    if (this.#stopped) return this.#stopped;
    this.#stopped = closing(
      this.environment,
      Promise.all([this.#remembered, ...this.#stops.splice(0).map(stop => stop())]),
    );
    this.#connection.close();
    return this.#stopped;
  }

  /** For a call that can take rights from this user, which the pending edits may need. They get `share` of the time. */
  async #callAfterEdits(call: Call, options: WaitOptions, share: number): Promise<Answer> {
    const { signal, timeoutMs } = checks.wait(options);
    const startMs = this.environment.now();
    // Text outside the outbox would be lost without being listed as rejected.
    await withTimeout(this.environment, options, AccessError, () => checkHeldEdits(this));

    const limitMs = (timeoutMs ?? Infinity) * share;
    const unsent = await sendLastEdits(this, this.#connection, { signal, force: true, limitMs });
    const restMs = timeoutMs && timeoutMs - Math.floor(this.environment.now() - startMs);
    if (timeoutMs && (restMs ?? 0) <= 1) {
      const cause = unsent.length > 0 ? ', because earlier edits are not committed' : '';
      throw new AccessError('timeout', `the call was not sent within ${timeoutMs} ms${cause}`);
    }
    return this.#connection.call(call, { signal, timeoutMs: restMs });
  }

  #onChange(): void {
    const { user, status } = this.#connection;
    const told = this.#told;
    const hasUserChanged = !isSameValue(user, this.#user);
    this.#told = { status, message: this.error?.message, isOutdated: this.isOutdated };
    // It deletes the copies that the user has lost, also if this page opens no collection.
    const isDurable = this.storagePrefix !== null || this.#identity.records !== undefined;
    if (hasUserChanged && this.#user.id !== null && isDurable) {
      withEngine(this, () => {}).catch(() => {}); // If its code fails to load, the next page that has it does so.
    }
    if (hasUserChanged) this.#user = user;
    if (status === 'online' && (hasUserChanged || !this.#remembered)) {
      const remember = () => this.#identity.remember(user).catch(this.environment.reportError);
      this.#remembered = Promise.resolve(this.#remembered).then(remember);
    }
    if (hasUserChanged) this.#listeners.userchange.emit();
    if (status !== told.status || this.#told.message !== told.message) {
      this.#listeners.statuschange.emit();
    }
    if (this.#told.isOutdated && !told.isOutdated) this.#listeners.outdated.emit();
  }

  #remote(): RemoteRooms {
    const { records } = this.#identity;
    const connection = this.#connection;
    const sender = new RemoteSender(connection);
    return {
      needsRing,
      forgotten: this.#forgotten.signal,
      device: records && recordsDevice(records, this.environment),
      open: context => {
        const backend = new RemoteCollection(connection, sender, this.#files, context);
        return async work => work(backend);
      },
      send: (...call) => sender.send(...call),
      receipts: (browser, signal) => sender.receipts(browser, signal),
      isRetired: async (lineage, signal) => {
        const call = { type: 'hasMerged', lineage: ringLineage(lineage) } as const;
        return (await connection.callOnce(call, { signal })).items[0] === true;
      },
      wholeRows: (...call) => wholeRows(connection, ...call),
      waitingRoom: isNeeded => this.#files.waitingRoom(isNeeded),
      room: name => new RemoteRoom(connection, name, this.device),
      caller: () => ({
        id: this.#user.id ?? '',
        level: this.#user.level,
        groups: this.#user.groups,
      }),
      watch: (onChange, onClose) => {
        const tell = (): void => {
          if (!connection.signal.aborted) onChange(connection.status === 'online');
        };
        // Later, because the engine is not complete yet.
        if (this.#stopped) inMicrotask(() => void onClose());
        else this.#stops.push(connection.listeners.add(tell), onClose);
      },
    };
  }
}
