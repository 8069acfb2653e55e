import { messageOf, TabringError } from '../../core/kernel/errors.ts';
import { isVaultPeer } from '../../core/kernel/vault-peer.ts';
import { Deferred, pause, unlessAborted } from '../wait.ts';
import { BrowserCopy } from './browser-copy.ts';
import { VaultRefusal, type Mark, type Note, type ServerState } from './frames.ts';
import { unusable } from './log-content.ts';
import { GONE } from './read-log.ts';
import { VaultConnection } from './vault-connection.ts';
import type { VaultPeer, VaultSite, VaultSnapshot } from './vault-contract.ts';
import { knowsAlwaysOn, namesVault, VaultRunner } from './vault-runner.ts';

/** The page itself renews its claim, because the WebSocket of a frozen page still answers pings. */
const TICK_MS = 1_000;
const PROBE_TICKS = 5;

/** The pause before the next connection doubles from the first value. A refusal lasts longer than a restart. */
const RETRY_MS = { first: 100, away: 2_000, refused: 15_000 };

/** A tab with data can show it without the vault, so a long download does not keep it from joining. */
const LOADING_MS = 2_000;

/** How long `join` waits until a new vault has its majority, and how often it looks. */
const CREATION_MS = 10_000;
const LOOK_MS = 50;

const OLD_SERVER = 'the signaling server needs an upgrade: until then, the vault is not compressed';

/** A tab's part in its network's vault, for one session: stays connected to the server, and runs the peer when elected. */
export class VaultClient {
  readonly copy: BrowserCopy;
  readonly #site: VaultSite;
  #connection: VaultConnection | null = null;
  /** Null while there is no connection. */
  #server: ServerState | null = null;
  #runner: VaultRunner | null = null;
  /** The log as of the last run that this tab has heard of. */
  #log: Note['log'] = null;
  /** Why the last connection has ended, until the vault runs again. */
  #failure: TabringError | null = null;
  #failureCount = 0;
  /** Whether the server's first answer was that there is no log; null before that answer. */
  #isNew: boolean | null = null;
  #isRemoved = false;
  #tickCount = 0;
  #told = { snapshot: '', problem: '' };
  #changed = new Deferred<void>();

  constructor(site: VaultSite) {
    this.#site = site;
    this.copy = new BrowserCopy(site, {
      mark: () => (this.#server && this.#note?.log?.mark) ?? null,
      ask: () => (this.#server && this.#connection?.askerOf(null)) ?? null,
      isRemoved: () => this.#isRemoved,
      claim: () => this.#runner ?? this.#connection?.send({ type: 'claim' }),
    });
    site.ended.addEventListener('abort', () => this.#disconnect(), { once: true });
    this.#connect();
    this.#tickLater();
  }

  /** Null if the network has no vault. */
  get snapshot(): VaultSnapshot | null {
    const { status = 'starting', runner = null, log = null, progress } = this.#note ?? {};
    if (this.#isNeedless) return null;
    const error = this.#unusable ?? this.#failure;
    if (error) {
      const kind = error.code === 'vault-unusable' ? 'unusable' : 'away';
      return { status: kind, peer: null, runner: null, cause: error.message };
    }
    if (this.#isRemoved || status === 'removed' || status === 'needless') return null;
    const peer = log?.mark.peer ?? null;
    const cause = this.#server && !this.#server.format ? OLD_SERVER : null;
    return { status, peer, runner, cause, ...(progress !== undefined && { progress }) };
  }

  /** The vault's peer, if this tab runs it and it is on a ring. */
  get run(): VaultPeer | null {
    return this.#runner?.run ?? null;
  }

  get #isLoading(): boolean {
    if (this.#server) return this.#runner?.isLoading ?? false;
    return !this.#isOver && this.#failureCount === 0;
  }

  /** Waits until it is known whether the tab can join through `run`. A tab with data waits only briefly. */
  async loaded(hasPlace: boolean, signal: AbortSignal): Promise<void> {
    const loading = (async () => {
      while (this.#isLoading) await this.#changed.reached;
    })();
    const limits = hasPlace ? [pause(this.#site.environment, LOADING_MS)] : [];
    await unlessAborted(Promise.race([loading, ...limits]), signal);
  }

  /** Links the tab's own peer to `run`. False if one of the two has ended. */
  async meet(): Promise<boolean> {
    return (
      (await this.run?.meet().then(
        () => true,
        () => false,
      )) ?? false
    );
  }

  /**
   * For a tab without data that has found no member: whether the network exists, so that the tab must not found it.
   * Throws if the tab would wait in vain, or would found a network without the vault that it wants.
   */
  hasNetwork(): boolean {
    const error = this.#unusable ?? this.#creationError;
    if (error) throw error;
    return !this.#isRemoved && (this.#server?.hasLog ?? true);
  }

  /**
   * For the end of `join`. A person may write and leave at once, so this waits a while until a new vault has its majority.
   * It also lets yesterday's continuation merge first. With `mayFail`, it rejects if the server cannot create the vault.
   */
  async settled(signal: AbortSignal, { mayFail = true } = {}): Promise<void> {
    const { environment } = this.#site;
    const own = this.#site.own()?.peer;
    // A lineage without the vault is about to merge with that of the log, or to replace it.
    const hasCells = own?.keeper?.cellsIn('active').length;
    const isApart = Boolean(hasCells && !namesVault(own));
    const endMs = environment.now() + CREATION_MS;
    while (environment.now() < endMs) {
      const error = this.#creationError;
      if (error && mayFail) throw error;
      if (error) return;
      if (!(this.#isNew ?? !this.#site.memory.mark) && !isApart) return;
      if (this.#runner?.hasMajority) {
        return unlessAborted(Promise.resolve(this.run?.flush()), signal);
      }
      if (!this.#expectsMajority) return;
      await pause(environment, LOOK_MS, signal);
    }
  }

  /** See `Tabring.removeVault`. */
  async remove(givenUp: Promise<never>): Promise<void> {
    const { environment, ended } = this.#site;
    while (this.snapshot) {
      const error = this.#unusable ?? this.#failure;
      if (error) throw error;
      const runner = this.#runner;
      if (runner?.run) return runner.remove(runner.run, givenUp);
      if (!runner && this.#note) this.#connection?.send({ type: 'claim' });
      await Promise.race([pause(environment, TICK_MS, ended), givenUp]);
    }
  }

  get #isOver(): boolean {
    return this.#isRemoved || this.#site.ended.aborted;
  }

  /** Beside an always-on peer no vault is created, so it does not matter whether the server offers one. */
  get #isNeedless(): boolean {
    return (
      this.#isNew !== false && !this.#site.memory.mark && knowsAlwaysOn(this.#site.own()?.peer)
    );
  }

  get #note(): Note | null {
    return this.#runner?.note ?? this.#server?.note ?? null;
  }

  /** False if another tab is the runner, or if no cells can move to the vault. */
  get #expectsMajority(): boolean {
    if (this.#isNeedless) return false;
    if (this.#isNew === null) return !this.#site.memory.mark;
    const own = this.#site.own()?.peer;
    const [isBlocked, isContinuation] = [
      own?.keeper?.awaited().share,
      own?.ring.state.terms?.continues,
    ];
    if (isContinuation && this.#unusable) return false;
    const isElsewhere = this.#server && !this.#runner && !isContinuation;
    return !isBlocked && !isElsewhere && !this.#failure && this.snapshot !== null;
  }

  get #creationError(): TabringError | null {
    if (!this.#site.isWanted || this.#site.memory.mark || this.#isNew === false) return null;
    if (this.#isNeedless) return null;
    const noRoom = this.#server?.noRoom;
    if (noRoom) return notCreated(noRoom);
    if (this.#failure?.code === 'vault-refused') return this.#failure;
    // The callers have just reached the server's other routes, or a tab that has.
    const text =
      'the signaling server does not answer at /vault. Update it, and start it with --vaults';
    return this.#isNew === null && this.#failureCount > 3 ? notCreated(text) : null;
  }

  get #unusable(): TabringError | null {
    const { status, cause, log } = this.#note ?? {};
    if (status === 'unusable') return new TabringError('vault-unusable', cause ?? '');
    // A runner on a new device cannot tell that a log is gone, and may even have created another.
    if (this.#server?.hasLog !== false && log?.mark.generation !== 1) return null;
    const missing = this.#site.own()?.peer.keeper?.awaited().peers ?? [];
    return missing.some(peer => isVaultPeer(peer) && peer !== log?.mark.peer)
      ? unusable(GONE)
      : null;
  }

  #connect(): void {
    if (this.#isOver) return;
    const connection: VaultConnection = new VaultConnection(this.#site, {
      onState: state => this.#onState(state, connection),
      onLost: error => this.#reconnect(error),
    });
    this.#connection = connection;
    this.#renew();
  }

  #disconnect(): void {
    this.#runner?.stop();
    this.#connection?.close();
    this.#runner = this.#connection = this.#server = null;
  }

  /** Closing the connection gives up the claim, so a tab that cannot run the vault leaves it to the others. */
  #reconnect(error?: unknown): void {
    this.#disconnect();
    let delayMs = 0;
    if (error !== undefined) {
      this.#failure = failureOf(error);
      const isAway = this.#failure.code === 'signaling-unreachable';
      const longestMs = isAway ? RETRY_MS.away : RETRY_MS.refused;
      delayMs = Math.min(RETRY_MS.first * 2 ** this.#failureCount++, longestMs);
    }
    this.#site.environment.after(delayMs, () => this.#connect());
    this.#update();
  }

  #renew(): void {
    // A tab on the ring goes first: in any other, the vault's peer would begin as a ring of its own.
    const rank = this.#site.rank() + (this.#site.own()?.peer.ring.state.terms ? 4 : 0);
    this.#connection?.send({ type: 'renew', rank, note: this.#runner?.note ?? null });
  }

  #tickLater(): void {
    this.#site.environment.after(TICK_MS, () => {
      if (this.#isOver) return;
      this.#tickLater();
      this.#connection?.tick();
      this.#renew();
      this.#runner?.tick();
      if (this.#tickCount++ % PROBE_TICKS === 0 && this.#mayBeApart) this.#site.probe();
    });
  }

  /** A tab joins through the vault's peer without asking for members, so other tabs may be on another ring. */
  get #mayBeApart(): boolean {
    const [own, vault] = [this.#site.own()?.peer, this.#note?.log?.mark.peer];
    if (!own?.ring.state.isOnRing || !vault) return false;
    if (this.#runner) return this.#tickCount === 1 || own.links.openLinks.size <= 1;
    const needsVault = own.ring.state.terms?.continues ?? own.keeper?.awaited().share;
    return Boolean(needsVault) && !own.links.isOpen(vault);
  }

  #onState(state: ServerState, connection: VaultConnection): void {
    const { term } = state;
    const isNewTerm = term !== (this.#server?.term ?? null);
    this.#server = state;
    this.#isNew ??= !state.hasLog;
    if (isNewTerm) {
      this.#runner?.stop();
      this.#runner = null;
    }
    if (isNewTerm && term !== null) {
      this.#runner = new VaultRunner(this.#site, {
        ask: connection.askerOf(term),
        server: () => this.#server ?? state,
        onChanged: () => {
          this.#renew();
          this.#update();
        },
        onEnd: error => this.#reconnect(error),
      });
    }
    this.#update();
  }

  #update(): void {
    if (this.#isOver) return;
    const note = this.#note;
    if (this.#server) this.#follow(note?.log ?? null);
    // A server that accepts connections may still be unable to write.
    const isBack = this.#server && this.#failure?.code === 'signaling-unreachable';
    if (isBack || (note && note.status !== 'starting')) {
      [this.#failure, this.#failureCount] = [null, 0];
    }
    if (note?.status === 'removed') {
      this.#isRemoved = true;
      this.#site.memory.mark = null;
      this.#disconnect();
    }
    this.copy.update();
    this.#report(note);
    this.#changed.reach();
    this.#changed = new Deferred();
  }

  /** Remembers how far the log is, and spares the tab's peer the wait for its failure detector when a run has ended. */
  #follow(log: Note['log']): void {
    const [before, { memory }] = [this.#log, this.#site];
    this.#log = log;
    if (before && before.mark.run !== log?.mark.run) {
      const [{ peer }, { incarnation }] = [before.mark, before];
      this.#site.own()?.step({ type: 'evidence', peer, incarnation, evidence: 'lockReleased' });
    }
    if (!log || log.mark.number === before?.mark.number) return;
    // A runner on a new device cannot tell an older log. As the runner, this tab verifies it.
    if (!this.#runner && contradicts(log, memory.mark)) {
      return this.#connection?.send({ type: 'claim' });
    }
    memory.mark = log.mark;
  }

  #report(note: Note | null): void {
    const cause = this.#site.isWanted && note?.status === 'needless' && note.cause;
    const hint =
      this.snapshot?.cause === OLD_SERVER ? new TabringError('vault-refused', OLD_SERVER) : null;
    const problem = this.#unusable ?? this.#failure ?? (cause ? notCreated(cause) : hint);
    const before = this.#told;
    this.#told = { snapshot: JSON.stringify(this.snapshot), problem: problem?.message ?? '' };
    if (this.#told.snapshot !== before.snapshot) this.#site.onChanged();
    if (problem && problem.message !== before.problem) this.#site.onProblem(problem);
  }
}

/** Whether the current run has begun before a record that this browser has seen of another run. */
function contradicts({ mark, runFirst }: NonNullable<Note['log']>, seen: Mark | null): boolean {
  if (seen?.peer !== mark.peer) return (seen?.generation ?? 0) > mark.generation;
  return seen.run !== mark.run && seen.number >= runFirst;
}

function notCreated(cause: string): TabringError {
  return new TabringError('vault-refused', `no vault is created: ${cause}`);
}

function failureOf(error: unknown): TabringError {
  const cause =
    error instanceof TabringError && error.code === 'store-failed' ? error.cause : error;
  if (cause instanceof TabringError) return cause;
  return cause instanceof VaultRefusal
    ? new TabringError('vault-refused', `the vault's server has refused: ${cause.message}`)
    : new TabringError('store-failed', `the vault has stopped: ${messageOf(error)}`, { cause });
}
