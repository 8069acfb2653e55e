import { describe } from '../../kit/checks.ts';
import { randomName } from '../../kit/claims/index.ts';
import type { PeerId, Tabring, Transaction, Value } from '../../index.ts';
import { closing, onLeave, Resource, type Closing } from '../../kit/closing.ts';
import { guarded } from '../../kit/listeners.ts';
import { sharedTime } from '../../kit/time/index.ts';
import { reportOutsideWrite } from '../../kit/transactions.ts';
import { onAbort, sharedDeadline } from '../../kit/waiting.ts';
import { isByLibrary, trackWrite } from '../../kit/writes.ts';
import { checkAttributes, checkWait, checkWhere } from './arguments.ts';
import { Callers } from './caller/callers.ts';
import { Peers } from './caller/peers.ts';
import type { Network } from './caller/route.ts';
import { Classes, ClassInfo } from './classes.ts';
import { Keeper } from './due/keeper.ts';
import { checks, hasCode, invalid } from './errors.ts';
import { Activations } from './host/activations.ts';
import { Host } from './host/host.ts';
import { refusal, type Answer, type Request } from './messages.ts';
import { assemble, editHead, inspect, inTransaction, list } from './operations.ts';
import { fromTicket, refOf, refTo, toTicket } from './refs.ts';
import type * as Api from './space-types.ts';
import { Backlogs } from './store/backlogs.ts';
import { collectSteps, type Assembly } from './store/components.ts';
import { Copies } from './store/copies.ts';
import { deadLetters } from './store/dead-letters.ts';
import { Rivalry } from './store/rivalry.ts';
import { variable } from './store/variables.ts';
import { checkOpen, isPassing, reportUnexpected, whileOpen, type Tab } from './tab.ts';
import { Trading } from './trading.ts';
import { Transport } from './transport.ts';
import type {
  AnyObject,
  Attributes,
  InTransaction,
  ObjectClass,
  Placement,
  Ref,
  Remote,
  StateOf,
  Target,
  Where,
} from './types.ts';

/** Handovers of a withdrawal that run at once. */
const MOVES_MAX = 16;

const spaces = new WeakMap<Tabring, RingSpace>();

/**
 * The objects of a ring. A ring has one space: a further call adds its classes and options to it.
 * Throws `invalid-argument`, and then changes nothing.
 */
export function objects(ring: Tabring, options: Api.SpaceOptions = {}): Api.Space {
  return RingSpace.open(checks.ring(ring), checkSettings(options));
}

type Settings = Omit<Api.SpaceOptions, 'classes'> & { readonly infos: readonly ClassInfo[] };

function checkSettings(options: Api.SpaceOptions): Settings {
  const { classes = [], ...rest } = checks.object('options', options);
  const { host, offer, objectsPerCommit, onError } = rest;
  if (!Array.isArray(classes)) throw checks.refusal('classes', 'an array', classes);
  const infos = [...new Set<ObjectClass>(classes)].map(Class => new ClassInfo(Class));
  const twice = infos.find((info, i) => infos.findIndex(({ type }) => type === info.type) < i);
  if (twice) throw invalid(`two classes have the static type ${describe(twice.type)}`);
  const isList = Array.isArray(host) && host.every(Class => classes.includes(Class));
  if (host !== undefined && typeof host !== 'boolean' && !isList) {
    throw invalid('host must be a boolean, or an array of some of the classes');
  }
  if (objectsPerCommit !== undefined) checks.integer('objectsPerCommit', objectsPerCommit, [1, 32]);
  checks.optional('function', { onError });
  return { ...rest, infos, ...(offer !== undefined && { offer: checkAttributes(offer) }) };
}

/** Connects the parts of a space, and validates the arguments of its methods. */
class RingSpace extends Resource implements Api.Space {
  readonly ring: Tabring;
  readonly #tab: Tab;
  readonly #network: Network;
  readonly #host: Host;
  readonly #callers: Callers;
  readonly #keepers = new Map<string, Keeper>();
  readonly #life = new AbortController();
  #closing: Closing | null = null;
  #hostsByDefault = true;
  #onError: (error: unknown) => void;

  constructor(ring: Tabring) {
    super();
    const { environment } = ring;
    const transport = new Transport(ring, (request, from, deadlineMs) =>
      this.#handle(request, from, deadlineMs),
    );
    const send: Tab['send'] = (peer, request, signal) => transport.send(peer, request, signal);
    const tab: Tab = {
      ring,
      environment,
      time: sharedTime(ring),
      run: randomName(environment),
      signal: this.#life.signal,
      classes: new Classes(),
      copies: new Copies(),
      rivalry: new Rivalry({ environment, send }),
      backlogs: new Backlogs(ring, error => reportUnexpected(tab, error)),
      send,
      reportError: guarded(environment, error => this.#onError(error)),
    };
    const trading = new Trading(tab, () =>
      this.hosted().reduce((sum, one) => sum + 1 + one.waiting, 0),
    );
    this.ring = ring;
    this.#tab = tab;
    this.#onError = error => environment.reportError(error);
    this.#network = { tab, trading, peers: new Peers(tab) };
    this.#host = new Host(tab, new Activations(tab, this));
    this.#callers = new Callers(this.#network);
    const stops = [
      transport.close,
      trading.close,
      ring.on('lineagechange', () => this.#onLineageChange()),
      ring.on('statuschange', () => {
        if (ring.status === 'isolated') this.#callers.onCutOff();
      }),
      onLeave(ring, () => this.close()),
    ];
    for (const stop of stops) onAbort(tab.signal, stop);
  }

  static open(ring: Tabring, settings: Settings): RingSpace {
    const space = spaces.get(ring) ?? new RingSpace(ring);
    spaces.set(ring, space);
    space.#configure(settings);
    return space;
  }

  #configure({ infos, host, offer, objectsPerCommit, onError }: Settings): void {
    const { classes } = this.#tab;
    if (typeof host === 'boolean') this.#hostsByDefault = host;
    if (offer) classes.attributes = offer;
    if (objectsPerCommit) this.#host.objectsPerCommit = objectsPerCommit;
    if (onError) this.#onError = onError;
    for (const info of infos) {
      const isHosted = typeof host === 'object' ? host.includes(info.Class) : this.#hostsByDefault;
      classes.add(info, isHosted);
    }
    this.#review();
  }

  get isOffering(): boolean {
    return this.#tab.classes.isOffering;
  }

  get offer(): Attributes {
    return { ...this.#tab.classes.attributes };
  }

  get<T extends AnyObject>(target: ObjectClass<T> | Target<T>, name?: string): Remote<T> {
    const ref = typeof target === 'function' ? refTo(target, name as string) : refOf(target);
    return this.#callers.proxy(ref) as Remote<T>;
  }

  with<T extends AnyObject>(target: Target<T>, options: Api.ObjectCallOptions): Remote<T> {
    return this.#callers.proxyWith(refOf(target), options) as Remote<T>;
  }

  in<T extends AnyObject>(tx: Transaction, target: Target<T>): InTransaction<T> {
    return inTransaction(this.#open, tx, refOf(target)) as InTransaction<T>;
  }

  async create(target: Target, options: Api.CreateOptions = {}): Promise<void> {
    reportOutsideWrite('space.create');
    await this.#track(options, async () => {
      const tab = this.#open;
      const ref = refOf(target);
      const { isStanding } = tab.classes.get(ref.type);
      const wait = sharedDeadline(tab.environment, checkWait(options));
      await this.#callers.host(
        ref,
        { isBalanced: options.balance === true, needsBirth: true },
        wait,
      );
      await assemble(tab, assembly => assembly.create(ref), wait);
      if (isStanding) await this.#callers.wake(ref, wait);
    });
  }

  async delete(target: Target, options: Api.WaitOptions = {}): Promise<void> {
    reportOutsideWrite('space.delete');
    const ref = refOf(target);
    await this.#track(
      options,
      assemble(this.#open, assembly => assembly.destroy(ref), options),
    );
  }

  async list<T extends AnyObject>(
    Class: ObjectClass<T>,
    options: Parameters<Api.Space['list']>[1] = {},
  ): Promise<Ref<T>[]> {
    return (await list(this.#open, typeOf(Class), options)) as Ref<T>[];
  }

  async inspect<T extends AnyObject>(
    target: Target<T>,
    options: Api.WaitOptions = {},
  ): Promise<Api.Inspection<StateOf<T>>> {
    return inspect(this.#open, refOf(target), options);
  }

  observe<T extends AnyObject>(target: Target<T>, observer: Api.Observer<StateOf<T>>): () => void {
    return this.watch(target, { change: checks.type('observer', observer, 'function') });
  }

  on(target: Target, type: keyof Api.ObjectEvents, listener: (value: never) => void): () => void {
    if (type !== 'event' && type !== 'fault' && type !== 'conflict') {
      throw checks.refusal('type', "'event', 'fault' or 'conflict'", type);
    }
    return this.watch(target, { [type]: checks.type('listener', listener, 'function') });
  }

  watch<T extends AnyObject>(target: Target<T>, watcher: Api.Watcher<StateOf<T>>): () => void {
    return this.#callers.watch(refOf(target), watcher);
  }

  keep(target: Target): () => void {
    return this.#callers.keep(refOf(target));
  }

  async ticket(target: Target, options: Api.WaitOptions = {}): Promise<string> {
    const ref = refOf(target);
    const { birth } = await assemble(this.#open, assembly => assembly.create(ref), options);
    return toTicket(ref, birth);
  }

  take<T extends AnyObject>(Class: ObjectClass<T>, ticket: string): Remote<T> {
    const ref = fromTicket(ticket);
    if (ref.type === typeOf(Class)) return this.#callers.proxy(ref) as Remote<T>;
    throw invalid(`expected a ticket of a ${Class.type}, got one of a ${ref.type}`);
  }

  variable<T = Value>(name: string): Api.Variable<T> {
    return variable(this.#open, name);
  }

  deadLetters(Class: ObjectClass): Api.DeadLetters {
    return deadLetters(this.#open, typeOf(Class));
  }

  async reconfigure(
    describeSteps: (steps: Api.Reconfiguration) => void,
    options: Api.WaitOptions = {},
  ): Promise<void> {
    reportOutsideWrite('space.reconfigure');
    const steps = collectSteps(this.#open, describeSteps);
    const run = async (assembly: Assembly): Promise<void> => {
      for (const step of steps) await step(assembly);
    };
    await this.#track(options, assemble(this.#tab, run, options));
  }

  async move(target: Target, peer: PeerId, options: Api.WaitOptions = {}): Promise<void> {
    reportOutsideWrite('space.move');
    if (typeof peer !== 'string' || peer === '' || peer.length > 128) {
      throw checks.refusal('peer', 'a peer id', peer);
    }
    await this.#callers.move(refOf(target), peer, options);
  }

  async pin(target: Target, options: Api.WaitOptions = {}): Promise<void> {
    reportOutsideWrite('space.pin');
    await this.#track(options, editHead(this.#open, refOf(target), { isPinned: true }, options));
  }

  async unpin(target: Target, options: Api.WaitOptions = {}): Promise<void> {
    reportOutsideWrite('space.unpin');
    await this.#track(options, editHead(this.#open, refOf(target), { isPinned: false }, options));
  }

  async setPlacement(
    target: Target,
    placement: Placement | null,
    options: Api.WaitOptions = {},
  ): Promise<void> {
    reportOutsideWrite('space.setPlacement');
    if (placement !== null && placement !== 'stationary' && placement !== 'mobile') {
      throw checks.refusal('placement', "'stationary', 'mobile' or null", placement);
    }
    await this.#track(options, editHead(this.#open, refOf(target), { placement }, options));
  }

  /** Management makes some of these calls in the background. */
  #track(
    options: Api.WaitOptions,
    write: Promise<unknown> | (() => Promise<unknown>),
  ): Promise<unknown> {
    return trackWrite(isByLibrary(options) ? undefined : this.ring, write);
  }

  async find(
    Class: ObjectClass,
    where: Where = {},
    options: Api.WaitOptions = {},
  ): Promise<Api.Offer[]> {
    checkOpen(this.#tab);
    const conditions = checkWhere(where, 'where');
    return this.#network.trading.find(typeOf(Class), conditions, checkWait(options));
  }

  hosted(): Api.HostedObject[] {
    return this.#host.list();
  }

  classOf(type: string): ObjectClass | undefined {
    return this.#tab.classes.find(type)?.Class;
  }

  register(Class: ObjectClass, options: { readonly host?: boolean } = {}): void {
    const { host = this.#hostsByDefault } = checks.object('options', options);
    checks.type('host', host, 'boolean');
    this.#open.classes.add(new ClassInfo(Class), host);
    this.#review();
  }

  setOffer(attributes: Attributes): void {
    this.#open.classes.attributes = checkAttributes(attributes);
    this.#review();
  }

  async withdraw(options: Api.WaitOptions = {}): Promise<{ moved: number; kept: number }> {
    return whileOpen(this.#tab, checks.wait(options), signal =>
      this.#withdraw({ ...options, signal }),
    );
  }

  async #withdraw(options: Api.WaitOptions): Promise<{ moved: number; kept: number }> {
    this.#tab.classes.isOffering = false;
    const all = this.hosted();
    const waiting = all.filter(({ isPinned }) => !isPinned);
    let moved = 0;
    const work = async (): Promise<void> => {
      while (!this.isOffering) {
        const next = waiting.pop();
        if (!next) break;

        if (await this.#handOver(next.ref, options)) moved += 1;
      }
    };
    await Promise.all(Array.from({ length: MOVES_MAX }, work));
    return { moved, kept: all.length - moved };
  }

  restore(): void {
    this.#open.classes.isOffering = true;
  }

  close(): Closing {
    return (this.#closing ??= closing(this.#tab, this.#close()));
  }

  async #close(): Promise<void> {
    spaces.delete(this.ring);
    this.#life.abort();
    await Promise.all([
      this.#host.close(),
      ...[...this.#keepers.values()].map(keeper => keeper.stop()),
    ]);
  }

  /** The tab, for an operation that needs an open space. */
  get #open(): Tab {
    checkOpen(this.#tab);
    return this.#tab;
  }

  async #handOver(ref: Ref, options: Api.WaitOptions): Promise<boolean> {
    const offers = await this.#network.trading.candidates(ref.type);
    for (const { peer } of offers.filter(offer => offer.peer !== this.ring.id)) {
      try {
        await this.#callers.move(ref, peer, options, this.ring.id);
        return true;
      } catch (error) {
        const isRefused = hasCode(error, 'pinned') || hasCode(error, 'migration-failed');
        if (!isRefused && !isPassing(error)) throw error;
      }
    }
    return false;
  }

  async #handle(request: Request, from: PeerId, deadlineMs: number): Promise<Answer> {
    if (request.kind !== 'keeper') return this.#host.handle(request, from, deadlineMs);
    return this.#keepers.get(request.type)?.isKeeping ? { kind: 'done' } : refusal('vacant');
  }

  /** Brings hosting and keeping in line with the classes and the offer. */
  #review(): void {
    const { classes } = this.#tab;
    for (const type of classes.types) {
      const keeper = this.#keepers.get(type);
      const isWanted = classes.runnable(type) !== undefined && !this.ring.lineage.isContinuation;
      if (isWanted && !keeper) this.#keepers.set(type, new Keeper(this.#network, type));
      if (!isWanted && this.#keepers.delete(type)) void keeper?.stop();
    }
    void this.#host.review();
  }

  #onLineageChange(): void {
    this.#tab.copies.clear();
    this.#host.forget();
    this.#callers.onLineageChange();
    for (const keeper of this.#keepers.values()) void keeper.stop();
    this.#keepers.clear();
    this.#review();
  }
}

function typeOf(Class: ObjectClass): string {
  return refTo(Class, 'any').type;
}
