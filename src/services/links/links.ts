import type { CallOptions, JoinOptions, Tabring } from '../../index.ts';
import { randomHex } from '../../kit/bytes.ts';
import { closing, Resource, type Closing } from '../../kit/closing.ts';
import { codeOf, isRetryable, type ViewError } from '../../kit/errors.ts';
import { guarded, Listeners } from '../../kit/listeners.ts';
import { SerialQueue } from '../../kit/serial-queue.ts';
import type { View } from '../views/index.ts';
import {
  bitsOfCode,
  CODE_BYTES,
  codeOfBits,
  idOfReadLink,
  isOfReadLink,
  isPairingCode,
} from './codes.ts';
import { DeviceStore } from './device-store.ts';
import { checks, LinksError } from './errors.ts';
import { GroupData } from './group-data.ts';
import {
  isLeft,
  isSame,
  NO_TEXT,
  rewritten,
  withEntry,
  type Entry,
  type List,
  type Stage,
  type Ticket,
} from './list.ts';
import { pageSite } from './page-site.ts';
import { codeOfNewPasskey, codeOfPasskey } from './passkey.ts';
import { PersonalVault } from './personal-vault.ts';
import type { Site } from './site.ts';
import { stateOf, type LinksState } from './state.ts';
import { SyncSchedule } from './sync-schedule.ts';

const NETWORK_BYTES_MAX = 128;
const SECRET_BYTES_MAX = 1_024;
/** Other members choose a group's title, so a longer one is cut, and not refused. */
const TEXT_LENGTH_MAX = 200;

/** The errors with which a read link ends for good. */
const READ_LINK_ENDINGS = new Set<unknown>(['withdrawn', 'vault-deleted', 'vault-detached']);

/** The options of `openLinks`: those of `Tabring.join` that all groups share. */
export interface LinksOptions extends Omit<
  JoinOptions,
  'secret' | 'vault' | 'mayFound' | 'store' | 'signal'
> {
  /** The address of the signaling server, which must offer vaults. */
  readonly signaling: string;
}

/** A group of a list that the application has kept itself. */
export interface ImportedGroup {
  /** The secret of the group, or of a read link. */
  readonly secret: string;
  readonly title: string;
}

/** What a person must know before they agree to pair. */
export interface PairQuestion {
  /** The number of groups that this device would give away. */
  readonly groupCount: number;
  /** Whether this device has another code. That one would end, and the devices that have it must pair again. */
  readonly endsCode: boolean;
  /** Whether a passkey would end with that code. */
  readonly endsPasskey: boolean;
}

/** The options of `Links.pair`. */
export interface PairOptions {
  /** Asks the person, and returns true if they agree. */
  readonly confirm: (question: PairQuestion) => boolean | Promise<boolean>;
}

/** The options of `Links.leave` and `Links.forget`. */
export interface EraseOptions {
  /** Erases even what exists nowhere else. Default false. */
  readonly force?: boolean | undefined;
}

/**
 * Opens this person's list of groups, at once and without a connection. Open it once, outside of components.
 *
 * @throws LinksError `invalid-argument`.
 *
 * @example
 * ```ts
 * import { openLinks } from 'tabring/links';
 *
 * const links = openLinks({ network: 'expenses', signaling: '/signaling' });
 * links.subscribe(({ groups }) => console.log(groups.map(group => group.title)));
 * ```
 */
export function openLinks(options: LinksOptions): Links {
  return new Links(options, pageSite());
}

/**
 * A person's groups, their links and the person's name, on all paired devices. Created by `openLinks`.
 *
 * 1. A secret is listed only after it has opened, or while this person is changing to it.
 * 2. Only `secret-changed` ends a group's secret. Clocks decide only which one is tried first.
 * 3. A new secret is stored before the change begins.
 * 4. Each device has the whole list, so its next exchange mends a personal vault that is outdated or gone.
 * 5. Pairing always asks.
 * 6. Nobody gets a personal vault without asking for one.
 * 7. Leaving on one device hides no unsent edits on another.
 * 8. A device takes another code only after its former one has ended for all holders.
 */
export class Links extends Resource {
  readonly #options: LinksOptions;
  readonly #site: Site;
  readonly #store: DeviceStore;
  readonly #vault: PersonalVault;
  readonly #data: GroupData;
  readonly #schedule: SyncSchedule;
  readonly #listeners: Listeners<[LinksState]>;
  /** Visits of the personal vault, one at a time. */
  readonly #visits = new SerialQueue();
  /** The rings that were given to `add` and are still open, with their secrets. */
  readonly #open = new Map<Tabring, { readonly id: string; secret: string }>();
  readonly #closed = new AbortController();
  readonly #stops: (() => void)[];
  #state: LinksState;
  #exchangeError: ViewError | null = null;

  /** Use `openLinks` to get this object. */
  constructor(options: LinksOptions, site: Site) {
    super();
    checks.object('options', options);
    checks.text('network', options.network, NETWORK_BYTES_MAX);
    checks.type('signaling', options.signaling, 'string');

    this.#options = { ...options };
    this.#site = site;
    this.#listeners = new Listeners(site.environment);
    this.#store = new DeviceStore(site, options.network, hasListChanged => {
      if (hasListChanged) this.#schedule.soon();
      this.#show();
    });
    this.#vault = new PersonalVault(site, this.#store, options);
    this.#data = new GroupData(site, this.#store, options.network);
    this.#schedule = new SyncSchedule(site.environment, {
      sync: () => this.sync(),
      lacksLink: () => this.#state.groups.some(({ hasEnded }) => hasEnded),
    });
    this.#state = stateOf(this.#store.device, null);

    this.#store.update();
    this.#schedule.soon();
    this.#stops = [
      site.onStored(this.#store.key, () => this.#store.update()),
      site.onReturn(() => {
        this.#store.update(); // A page in the back/forward cache hears of no write.
        this.#schedule.soon();
      }),
    ];
  }

  /** The groups, the person and the pairing. Each change creates a new object. */
  get state(): LinksState {
    return this.#state;
  }

  /** Calls back with `state`: at once, and when it changes. Returns an unsubscribe function. */
  subscribe(listener: (state: LinksState) => void): () => void {
    const stop = this.#listeners.add(checks.type('listener', listener, 'function'));
    guarded(this.#site.environment, listener)(this.#state);
    return stop;
  }

  /** The options with which `Tabring.join` or `useRing` opens a group. They never found one, so a wrong link is refused. */
  optionsOf(secret: string | undefined): JoinOptions {
    return { ...this.#options, secret, vault: true, mayFound: false };
  }

  /**
   * Founds a group, lists it, and resolves to its secret. `setUp` can write its first rows; the ring is closed after that.
   * If `setUp` fails, the group is erased again.
   *
   * @throws LinksError `invalid-argument`; the errors of `Tabring.join`, and what `setUp` throws.
   */
  async create(title: string, setUp?: (ring: Tabring) => unknown): Promise<string> {
    checks.type('title', title, 'string');
    checks.optional('function', { setUp });

    const rings = await this.#site.rings();
    const secret = rings.secretOf(this.#randomBits());
    const ring = await rings.join({ ...this.optionsOf(secret), mayFound: true });
    const id = ring.storagePrefix;
    this.add(ring, secret, title);

    try {
      await setUp?.(ring);
    } catch (error) {
      if (id) await this.leave(id, { force: true }).catch(this.#site.environment.reportError);
      throw error;
    } finally {
      await ring.close();
    }
    return secret;
  }

  /**
   * Lists a group or a read link that has opened with this secret, or updates its title. It then follows the ring's unsent
   * edits and the end of its secret. It ignores a ring that has ended, or that stores nothing.
   *
   * @throws LinksError `invalid-argument`.
   */
  add(opened: Tabring | View, secret: string, title: string): void {
    checks.object('the ring or view', opened);
    checkGroup({ secret, title });

    if (isOfReadLink(secret)) {
      const { status } = checks.object('the state of the view', (opened as View).state);
      if (status === 'ended' || status === 'closed') return;
      return this.#list(idOfReadLink(secret), { secret, title, mayReturn: true });
    }

    const ring = checks.ring(opened as Tabring);
    const id = ring.storagePrefix;
    if (!id || ring.status === 'left') return;

    // Opening a group lists it again after it was left, unless the person only sends its last edits, or still has it open.
    const isKnown = this.#open.has(ring);
    this.#list(id, { secret, title, mayReturn: !isKnown && !this.#data.hasEdits(id) });
    if (!isKnown) this.#follow(ring, { id, secret });
  }

  /** Notes why a link did not open. Returns another secret of the same group to try, or null if this person has none. */
  fail(secret: string, error: unknown): string | null {
    const { entries } = this.#store.update().list;
    const entry = entries.find(({ secrets }) => secrets.some(each => each.secret === secret));
    const stage = entry && stageAfter(secret, error);
    if (!stage) return null;

    const before = this.#state.groups;
    this.#store.update(({ list }) => ({ list: withStage(list, entry.id, secret, stage) }));
    const group = this.#state.groups.find(({ id }) => id === entry.id);
    if (group?.hasEnded && this.#state.groups !== before) this.#schedule.onLinkEnded();
    return group && !group.hasEnded && group.secret !== secret ? group.secret : null;
  }

  /**
   * Calls `ring.changeSecret`, and resolves to the new secret. It is stored first, so after a crash `fail` leads to it.
   *
   * @throws LinksError `invalid-argument` unless the ring was given to `add`; `store-failed`; the errors of `changeSecret`.
   */
  async change(ring: Tabring, options: CallOptions = {}): Promise<string> {
    const open = this.#open.get(ring);
    if (!open) throw checks.refusal('ring', 'open, and given to add before', ring);

    const { id, secret: former } = open;
    let proposed: string | undefined;
    const onSecret = (secret: string): void => {
      proposed = secret;
      this.#store.persist(({ list }) => {
        const secrets = [{ secret, stage: 'proposed' as const, atMs: this.#nextMs(list, id) }];
        return { list: withEntry(list, id, { secrets, tickets: [this.#newTicket()] }) };
      });
    };

    try {
      const secret = await ring.changeSecret({ ...options, onSecret });
      open.secret = secret;
      this.#store.update(({ list }) => ({
        list: withStage(withStage(list, id, former, 'ended'), id, secret, 'opened'),
      }));
      return secret;
    } catch (error) {
      const secret = proposed;
      if (secret && codeOf(error) !== 'outcome-unknown') {
        this.#store.update(({ list }) => ({ list: withStage(list, id, secret, 'refused') }));
      }
      throw error;
    }
  }

  /**
   * Erases the group on this device, and takes it off the list. Paired devices erase it too, once they have sent its edits.
   * The group itself stays, and its link lists it again.
   *
   * @throws The errors of `Tabring.forget`: `busy` while edits are unsent or rejected, unless `force` is set.
   */
  async leave(id: string, options: EraseOptions = {}): Promise<void> {
    checks.type('id', id, 'string');
    const force = isForced(options);
    const entry = entryOf(this.#store.update().list, id);
    if (!entry) return;

    await this.#data.erase(entry, force);
    const tickets = entry.tickets.map(ticket => ({ ...ticket, isCancelled: true }));
    this.#release(id, tickets);
  }

  /** Sets the person's name on all paired devices. Nobody verifies it. */
  setName(name: string): void {
    const text = cut(checks.type('name', name, 'string'));
    this.#store.update(({ list }) => ({
      list: { ...list, name: rewritten(list.name, text, this.#site.environment.wallMs()) },
    }));
  }

  /**
   * Brings in a list that the application has kept itself, without a connection. Pass only secrets that have opened. It
   * replaces nothing, and skips groups that the person has left, so it can be repeated.
   *
   * @throws LinksError `invalid-argument`, `store-failed`; TabringError `secret-damaged`.
   */
  async import(groups: readonly ImportedGroup[]): Promise<void> {
    if (!Array.isArray(groups)) throw checks.refusal('groups', 'an array', groups);

    const found: (ImportedGroup & { readonly id: string })[] = [];
    for (const { secret, title } of groups.map(checkGroup)) {
      found.push({ secret, title, id: await this.#idOf(secret) });
    }

    this.#store.persist(device => {
      let { list } = device;
      for (const { id, secret, title } of found) {
        // The time 0 loses against each title and secret that the list has got by `add`.
        const first = { title: { text: cut(title), atMs: 0 }, tickets: [this.#newTicket()] };
        list = withStage(
          entryOf(list, id) ? list : withEntry(list, id, first),
          id,
          secret,
          'opened',
        );
      }
      return { list };
    });
  }

  /**
   * The code with which another device pairs. Its holder gets all present and future groups of this person. The first call
   * creates the personal vault.
   *
   * @throws LinksError `store-failed`; the errors of `Tabring.join`, such as `vault-refused`.
   */
  pairingCode(): Promise<string> {
    return this.#visit(async () => {
      await this.#vault.exchange();
      const known = this.#store.device.pairing?.code;
      if (known) return known;

      const code = codeOfBits(this.#randomBits());
      await this.#vault.enter(code, { isNew: true });
      return code;
    });
  }

  /**
   * Joins this device's list with that of the code, and resolves to whether the person has agreed. All holders of the code
   * then get all groups, so `confirm` is required. Nothing is sent or stored before it returns true. If this device
   * has another code, that one first ends as by `unpair`, unless the new one leads to no list.
   *
   * @throws LinksError `invalid-argument`, `secret-damaged`, `not-found`, `store-failed`; the errors of `Tabring.join`.
   */
  async pair(code: string, options: PairOptions): Promise<boolean> {
    bitsOfCode(checks.type('code', code, 'string'));
    checks.type('confirm', checks.object('options', options).confirm, 'function');

    const start = this.#store.update();
    const { groups, isPaired, hasPasskey } = this.#state;
    const endsCode = isPaired && start.pairing?.code !== code;
    const question = { groupCount: groups.length, endsCode, endsPasskey: endsCode && hasPasskey };
    const answer: unknown = await options.confirm(question);
    if (answer !== true) return false;

    await this.#visit(() => this.#vault.enter(code, { start }));
    await this.#eraseLeft();
    return true;
  }

  /**
   * Creates a passkey that brings the list back, even after the site's data is cleared. `name` is shown in the password
   * manager. The passkey has its own code, so an earlier code ends, and other devices must pair again. Call it in a click.
   *
   * @throws LinksError `aborted`, `unsupported`, `store-failed`; the errors of `Tabring.join`.
   */
  async createPasskey(name: string): Promise<void> {
    checks.text('name', name, TEXT_LENGTH_MAX);
    const code = await codeOfNewPasskey(this.#options.network, name);

    await this.#visit(() => this.#vault.enter(code, { isNew: true, isOfPasskey: true }));
  }

  /**
   * Like `pair`, with the code of a passkey. The browser's dialog asks the person, but does not say that another code of
   * this device ends. So if `state.isPaired`, say that first. Call it in a click.
   *
   * @throws LinksError `aborted`, `unsupported`, `not-found`, `store-failed`; the errors of `Tabring.join`.
   */
  async pairByPasskey(): Promise<void> {
    const code = await codeOfPasskey(this.#options.network);
    await this.#visit(() => this.#vault.enter(code, { isOfPasskey: true }));
    await this.#eraseLeft();
  }

  /**
   * Ends the pairing code and its passkey for all devices, and deletes the personal vault. Each device keeps its list.
   *
   * @throws The errors of `Tabring.join` and `deleteVault`. The code may then still work, so call it again.
   */
  unpair(): Promise<void> {
    return this.#visit(() => this.#vault.unpair());
  }

  /**
   * Exchanges the list with the personal vault now, and erases the groups that were left on other devices. That also
   * happens by itself: a second after the page has loaded, after a change, and when the page is shown again.
   *
   * @throws The errors of `Tabring.join`.
   */
  async sync(): Promise<void> {
    try {
      await this.#visit(async () => {
        const keeping = this.#vault.keepEnded();
        await this.#vault.exchange().finally(() => keeping);
      });
    } catch (error) {
      this.#exchangeError = error as ViewError;
      this.#show();
      throw error;
    } finally {
      await this.#eraseLeft();
    }
  }

  /**
   * A logout: erases the list, the pairing code and the data of all groups, on this device only.
   *
   * @throws LinksError `busy` while edits are unsent or rejected, and `only-copy` unless another device or a passkey can get
   *   the whole list. Nothing is erased then, and `force` overrides both. Also `store-failed`, and the errors of `Tabring.forget`.
   */
  async forget(options: EraseOptions = {}): Promise<void> {
    const force = isForced(options);
    if (!force) await this.#checkDispensable();

    for (const entry of this.#store.update().list.entries) await this.#data.erase(entry, force);

    // The other devices must no longer count on this one. A logout does not depend on the server, though.
    if (!force) await this.#visit(() => this.#vault.exchange({ isLeaving: true })).catch(() => {});
    this.#exchangeError = null;
    this.#store.clear();
  }

  /** Stops the listeners and the exchanges. The list stays stored. */
  close(): Closing {
    this.#closed.abort();
    this.#schedule.stop();
    for (const stop of this.#stops) stop();
    this.#listeners.clear();
    return closing(this.#site.environment, this.#visits.ended);
  }

  #list(id: string, group: ImportedGroup & { readonly mayReturn: boolean }): void {
    const { secret, title, mayReturn } = group;
    this.#store.update(({ list }) => {
      const entry = entryOf(list, id);
      const isListed = entry !== undefined && !isLeft(entry);
      if (!entry && !mayReturn) return {};

      const isKnown = entry?.secrets.some(each => each.secret === secret);
      const atMs = isKnown ? 0 : this.#nextMs(list, id);
      const facts = {
        title: rewritten(entry?.title ?? NO_TEXT, cut(title), this.#site.environment.wallMs()),
        tickets: !isListed && mayReturn ? [this.#newTicket()] : [],
        secrets: [{ secret, stage: 'opened' as const, atMs }],
      };
      return { list: withEntry(list, id, facts) };
    });
  }

  #follow(ring: Tabring, open: { readonly id: string; secret: string }): void {
    this.#open.set(ring, open);
    ring.on('problem', ({ error }) => {
      if (error.code === 'secret-changed') this.fail(open.secret, error);
    });
    ring.on('statuschange', ({ status }) => {
      if (status !== 'left') return;
      this.#open.delete(ring);
      if (this.#leftEntries().length > 0) this.#schedule.soon();
    });

    // Only changes are noted: a suspended tab has old counts, and must not overwrite those of another.
    let last: unknown;
    this.#site.watchCounts(ring, this.#closed.signal, counts => {
      if (!isSame(counts, last)) this.#data.noteCounts(open.id, counts);
      last = counts;
    });
  }

  /** The groups that were left on another device, and whose data this one may still have. */
  #leftEntries(): Entry[] {
    const { list, held } = this.#store.device;
    return list.entries.filter(entry => isLeft(entry) && held.some(({ id }) => id === entry.id));
  }

  /** A group that this page has open waits until it closes. */
  async #eraseLeft(): Promise<void> {
    for (const { id } of this.#leftEntries()) {
      const entry = this.#leftEntries().find(each => each.id === id); // It may have been opened meanwhile.
      const isOpen = [...this.#open.values()].some(open => open.id === id);
      if (!entry || isOpen) continue;

      try {
        await this.#data.erase(entry, false);
        this.#release(id, []);
      } catch (error) {
        // The next exchange tries again.
        if (!isRetryable(error)) this.#site.environment.reportError(error);
      }
    }
  }

  /** Notes that this device has no data of the group. */
  #release(id: string, tickets: Ticket[]): void {
    this.#store.update(({ list, held }) => ({
      list: entryOf(list, id) ? withEntry(list, id, { tickets }) : list,
      held: held.filter(each => each.id !== id),
    }));
  }

  async #checkDispensable(): Promise<void> {
    for (const entry of this.#store.update().list.entries) {
      await this.#data.recount(entry);
      if (!this.#data.hasEdits(entry.id)) continue;
      const text =
        'a group has unsent or rejected edits, or the only copy of a file: open it, or pass force: true';
      throw new LinksError('busy', text);
    }

    // Without a connection, the last exchange decides.
    await this.sync().catch(() => {});
    const { id, pairing } = this.#store.update();
    const hasOthers = pairing?.holders.some(each => each.id !== id && !each.isCancelled);
    if (this.#state.groups.length === 0 || (hasOthers && !pairing?.isBehind)) return;

    const text = 'only this device has the whole list: pair another one, or pass force: true';
    throw new LinksError('only-copy', text);
  }

  async #visit<T>(work: () => Promise<T>): Promise<T> {
    if (this.#closed.signal.aborted) throw new LinksError('aborted', 'the list is closed');

    const result = await this.#visits.take(work);
    this.#exchangeError = null;
    this.#show();
    return result;
  }

  #show(): void {
    const state = stateOf(this.#store.device, this.#store.error ?? this.#exchangeError);
    const { error, ...fields } = state;
    const { error: formerError, ...formerFields } = this.#state;
    if (error === formerError && isSame(fields, formerFields)) return;

    // Effects that depend on the groups must not run again for a new name.
    const groups = isSame(state.groups, this.#state.groups) ? this.#state.groups : state.groups;
    this.#state = { ...state, groups };
    this.#listeners.emit(this.#state);
  }

  async #idOf(secret: string): Promise<string> {
    if (isOfReadLink(secret)) return idOfReadLink(secret);
    const rings = await this.#site.rings();
    return rings.idOf({ network: this.#options.network, secret });
  }

  /** A time that is later than those of the group's secrets, whatever the clock says. */
  #nextMs(list: List, id: string): number {
    const times = entryOf(list, id)?.secrets.map(({ atMs }) => atMs + 1) ?? [];
    return Math.max(1, this.#site.environment.wallMs(), ...times);
  }

  #newTicket(): Ticket {
    return { id: randomHex(this.#site.environment, 6), isCancelled: false };
  }

  #randomBits(): Uint8Array {
    return this.#site.environment.randomBytes(new Uint8Array(CODE_BYTES));
  }
}

function entryOf({ entries }: List, id: string): Entry | undefined {
  return entries.find(entry => entry.id === id);
}

/** Raises the stage of a secret, if the list has the group. */
function withStage(list: List, id: string, secret: string, stage: Stage): List {
  return entryOf(list, id) ? withEntry(list, id, { secrets: [{ secret, stage, atMs: 0 }] }) : list;
}

/** The stage that an error proves; null if it proves none. `refused` lies below `opened`, so it affects only proposals. */
function stageAfter(secret: string, error: unknown): Stage | null {
  const code = codeOf(error);
  if (code === 'secret-changed') return 'ended';
  if (isOfReadLink(secret)) return READ_LINK_ENDINGS.has(code) ? 'ended' : null;
  return code === 'secret-unknown' ? 'refused' : null;
}

function checkGroup(group: ImportedGroup): ImportedGroup {
  const { secret, title } = checks.object('a group', group);
  if (isPairingCode(secret)) {
    throw new LinksError('invalid-argument', 'a pairing code is not the secret of a group');
  }

  checks.text('secret', secret, SECRET_BYTES_MAX);
  checks.type('title', title, 'string');
  return group;
}

function isForced(options: EraseOptions): boolean {
  const { force } = checks.object('options', options);
  checks.optional('boolean', { force });
  return force === true;
}

/** Never ends in half of a character. */
function cut(text: string): string {
  return text.slice(0, TEXT_LENGTH_MAX).replace(/[\ud800-\udbff]$/, '');
}
