import { randomName } from '../../kit/claims/index.ts';
import { sharedTime } from '../../kit/time/index.ts';
import { ProblemEvent, TabringError, type Tabring, type Value } from '../../index.ts';
import { closing, onLeave, Resource, type Closing } from '../../kit/closing.ts';
import { guarded, Listeners } from '../../kit/listeners.ts';
import { onAbort } from '../../kit/waiting.ts';
import type { Space, WaitOptions } from '../objects/index.ts';
import type { QueryResult } from './aggregation/query-result.ts';
import { TabRow } from './aggregation/tab-row.ts';
import { startBuiltIns, type BuiltInApi } from './built-in/index.ts';
import { checkOpen, checks, invalid, isExpected, messageOf } from './errors.ts';
import type { Kit } from './kit.ts';
import type {
  CommandLoop,
  GoalActuatorOptions,
  SettingActuator,
  SettingLoop,
} from './loop/definition.ts';
import { DomainGate } from './loop/domain-gate.ts';
import { LoopSet } from './loop/loop-set.ts';
import type { Definition } from './loop/loop.ts';
import { clip } from './loop/record.ts';
import { Runner, type Runtime } from './loop/runner.ts';
import { tabSite } from './loop/site.ts';
import type { JournalEntry, LoopStatus } from './loop/status.ts';
import type { ManageOptions, Manager, Policy, QueryOptions } from './manager-types.ts';
import { copyPatch } from './policy/patch.ts';
import { StoredPolicy } from './policy/policy.ts';
import { Sections } from './policy/sections.ts';
import { Member } from './ring/member.ts';
import { LedgerCandidate } from './ring/ledger-candidate.ts';
import { StandingQueries } from './ring/standing-queries.ts';

type Settings = ManageOptions & { readonly space: Space };

/** The options that a running manager cannot change, with their defaults. */
function fixedOf(settings: Settings): Record<string, unknown> {
  const { space, zone, version, promoteTo, builtIns = true } = settings;
  const defaults = JSON.stringify(copyPatch(settings.defaults ?? {}));
  const unsafeWithoutRules = String(settings.unsafeWithoutRules ?? []);
  const restart = settings.restart !== undefined;
  return { space, zone, version, promoteTo, builtIns, defaults, unsafeWithoutRules, restart };
}

/** Connects the parts of management in one tab. */
export class TabManager extends Resource implements Manager {
  readonly ring: Tabring;
  readonly policy: Policy;
  readonly #closing = new AbortController();
  readonly #fixed: Record<string, unknown>;
  readonly #sections: Sections;
  readonly #loops: LoopSet;
  readonly #row: TabRow;
  readonly #runtime: Runtime;
  readonly #watchers: Listeners;
  readonly #decisions: Listeners<[JournalEntry]>;
  readonly #queries: StandingQueries;
  readonly #ledgerCandidate: LedgerCandidate;
  readonly #builtIns: BuiltInApi | null = null;
  #settings: Settings;

  constructor(ring: Tabring, options: Settings) {
    super();
    const { environment } = ring;
    const { space, zone, version, unsafeWithoutRules = [] } = options;
    const { signal } = this.#closing;
    this.ring = ring;
    this.#settings = options;
    this.#fixed = fixedOf(options);
    const reporter = { reportError: guarded(environment, (error: unknown) => this.#report(error)) };
    this.#sections = new Sections(copyPatch(options.defaults ?? {}));
    const policy = new StoredPolicy(ring, this.#sections, reporter, signal);
    this.policy = policy;
    const isOwnershipChecked = !unsafeWithoutRules.includes('ownership');
    const loops = new LoopSet(this.#sections, isOwnershipChecked);
    this.#loops = loops;
    const row = new TabRow(ring, { zone, version }, reporter);
    this.#row = row;
    row.add(() => this.#settings.attributes?.() ?? {});
    this.#watchers = new Listeners(reporter);
    this.#decisions = new Listeners(reporter);
    const runtime = {
      ...reporter,
      environment,
      time: sharedTime(ring),
      signal,
      gate: new DomainGate(environment),
      hasWatchdog: !unsafeWithoutRules.includes('watchdog'),
      ready: policy.ready,
      onStatus: () => this.#watchers.emit(),
      onDecision: (entry: JournalEntry) => this.#decisions.emit(entry),
      onFailure: guarded(environment, (error: unknown) => this.#onFailure(error)),
    };
    this.#runtime = runtime;
    const queries = new StandingQueries(ring, reporter, () => this.#ledgerCandidate.findHost());
    this.#queries = queries;
    const isWatched = (): boolean => this.#watchers.size > 0;
    const member = new Member({ ring, loops, runtime, row, queries, isWatched });
    this.#ledgerCandidate = new LedgerCandidate({ ring, space, loops, runtime, member });
    const stops = [
      ...member.listen(),
      this.#ledgerCandidate.start(),
      policy.observe(runtime.onStatus),
    ];
    for (const stop of [...stops, onLeave(ring, () => this.close())]) onAbort(signal, stop);
    try {
      const restart = options.restart && (() => this.#settings.restart?.());
      if (options.builtIns !== false) {
        this.#builtIns = startBuiltIns(this.#kit(), { ...options, restart });
      }
    } catch (error) {
      void this.close();
      throw error;
    }
  }

  /** Takes the callbacks of a further `manage`. */
  static reopen(manager: TabManager, settings: Settings): TabManager {
    for (const [name, value] of Object.entries(fixedOf(settings))) {
      if (value === manager.#fixed[name]) continue;
      throw invalid(`this tab has a manager already, whose option ${name} differs: close it first`);
    }
    const given = Object.entries(settings).filter(([, value]) => value !== undefined);
    manager.#settings = { ...manager.#settings, ...Object.fromEntries(given) };
    return manager;
  }

  get isClosed(): boolean {
    return this.#closing.signal.aborted;
  }

  get isHost(): boolean {
    return this.#ledgerCandidate.isHost;
  }

  get deploy(): BuiltInApi['deploy'] {
    return this.#builtIn('deploy');
  }

  get cache(): BuiltInApi['cache'] {
    return this.#builtIn('cache');
  }

  loop<Detail>(definition: SettingLoop<Detail>): () => void {
    return this.#add({ kind: 'setting', of: definition });
  }

  commandLoop<Detail, Command>(definition: CommandLoop<Detail, Command>): () => void {
    return this.#add({ kind: 'command', of: definition as CommandLoop<unknown> });
  }

  goalOf(inner: string, options: GoalActuatorOptions): SettingActuator {
    return this.#loops.goalOf(inner, options, () => this.#ledgerCandidate.prompt());
  }

  query<Row = Readonly<Record<string, Value>>>(
    sql: string,
    onResult: (result: QueryResult<Row>) => void,
    { onError = this.#runtime.reportError }: QueryOptions = {},
  ): () => void {
    checkOpen(this.#closing.signal);
    checks.type('onResult', onResult, 'function');
    checks.optional('function', { onError });
    return this.#queries.add(sql, onResult as (result: QueryResult<unknown>) => void, onError);
  }

  loops(): LoopStatus[] {
    return this.#loops.all.map(loop => loop.status);
  }

  observe(observer: (loops: LoopStatus[]) => void): () => void {
    checks.type('observer', observer, 'function');
    return this.watch(() => observer(this.loops()));
  }

  on(type: 'decision', listener: (entry: JournalEntry) => void): () => void {
    if (type !== 'decision') throw checks.refusal('type', "'decision'", type);
    return this.onDecision(listener);
  }

  watch(listener: () => void): () => void {
    const stop = this.#watchers.add(checks.type('listener', listener, 'function'));
    if (this.#watchers.size === 1 && !this.isClosed) void this.#queries.lease(null);
    return stop;
  }

  onDecision(listener: (entry: JournalEntry) => void): () => void {
    return this.#decisions.add(checks.type('listener', listener, 'function'));
  }

  async journal(options: WaitOptions = {}): Promise<JournalEntry[]> {
    checkOpen(this.#closing.signal);
    return this.#ledgerCandidate.journal(checks.wait(options));
  }

  close(): Closing {
    return closing(this.#runtime, this.isClosed || this.#close());
  }

  async #close(): Promise<void> {
    this.#closing.abort();
    for (const loop of this.#loops.all) this.#loops.remove(loop);
    this.#queries.clear();
    this.#ledgerCandidate.vacate();
    this.#watchers.emit();
  }

  #add(definition: Definition): () => void {
    checkOpen(this.#closing.signal);
    const loop = this.#loops.add(definition);
    if (definition.of.scope === 'ring') this.#ledgerCandidate.run(loop);
    else void new Runner(loop, tabSite(loop, this.#runtime.gate), this.#runtime, loop.signal).run();
    this.#watchers.emit();
    return () => {
      this.#loops.remove(loop);
      this.#watchers.emit();
    };
  }

  #kit(): Kit {
    const { signal } = this.#closing;
    const onClose = (undo: () => void): void => void onAbort(signal, guarded(this.#runtime, undo));
    return {
      ring: this.ring,
      signal,
      onClose,
      commandLoop: definition => this.commandLoop(definition),
      section: (name, schema) => this.#sections.declare(name, schema),
      modeOf: name => (this.isClosed ? 'off' : this.#loops.get(name).mode),
      onPolicy: listener => onClose(this.policy.observe(() => listener())),
      fail: (name, error) => this.#fail(name, error),
      attributes: read => this.#row.add(read),
      metrics: () => this.#row.metrics(),
    };
  }

  #report(error: unknown): void {
    const { onError } = this.#settings;
    if (onError) onError(error);
    else this.ring.environment.reportError(error);
  }

  /** The loop's state or journal shows the failure, so it does not go to the global `reportError`. */
  #onFailure(cause: unknown): void {
    if (this.isClosed || isExpected(cause)) return;
    if (this.#settings.onError) return this.#report(cause);
    const error = new TabringError('background-failed', messageOf(cause), { cause });
    this.ring.dispatchEvent(new ProblemEvent(error));
  }

  #fail(name: string, error: unknown): void {
    const { environment, id: tab } = this.ring;
    this.#runtime.onFailure(error);
    const loop = this.#loops.find(name);
    if (!loop) return;
    const id = randomName(environment);
    const atMs = this.#runtime.time.now();
    const text = clip(`the action failed: ${messageOf(error)}`);
    const value = loop.samples.at(-1)?.value ?? 0;
    const entry = { id, loop: name, kind: 'failure', atMs, value, text, tab } as const;
    loop.addEntry(entry);
    this.#decisions.emit(entry);
    this.#watchers.emit();
  }

  #builtIn<Name extends 'cache' | 'deploy'>(name: Name): BuiltInApi[Name] {
    if (this.#builtIns) return this.#builtIns[name];
    throw invalid(`${name} needs the built-in loops, which are off`);
  }
}
