import { randomName } from '../../kit/claims/index.ts';
import type { Tabring, Value } from '../../index.ts';
import type { Space } from '../objects/index.ts';
import type { QueryResult } from './aggregation/query-result.ts';
import { TabRow } from './aggregation/tab-row.ts';
import { startBuiltIns, type BuiltInApi } from './built-in/index.ts';
import { ManagementError, messageOf } from './errors.ts';
import type { Kit } from './kit.ts';
import { Listeners } from './listeners.ts';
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
import { Seat } from './ring/seat.ts';
import { StandingQueries } from './ring/standing-queries.ts';

/** Connects the parts of management in one tab. */
export class TabManager implements Manager {
  readonly ring: Tabring;
  readonly policy: Policy;
  readonly #closing = new AbortController();
  readonly #stops: (() => void)[];
  readonly #sections: Sections;
  readonly #loops: LoopSet;
  readonly #row: TabRow;
  readonly #runtime: Runtime;
  readonly #watchers: Listeners;
  readonly #decisions: Listeners<JournalEntry>;
  readonly #queries: StandingQueries;
  readonly #seat: Seat;
  readonly #builtIns: BuiltInApi | null = null;

  constructor(ring: Tabring, options: ManageOptions & { readonly space: Space }) {
    const { environment } = ring;
    const { space, zone, version, attributes, unsafeWithoutRules = [] } = options;
    const { signal } = this.#closing;
    this.ring = ring;
    this.#sections = new Sections(copyPatch(options.defaults ?? {}));
    const policy = (this.policy = new StoredPolicy(ring, this.#sections, signal));
    const loops = (this.#loops = new LoopSet(
      this.#sections,
      !unsafeWithoutRules.includes('ownership'),
    ));
    const row = (this.#row = new TabRow(ring, { zone, version }));
    if (attributes) row.add(attributes);
    this.#watchers = new Listeners(environment);
    this.#decisions = new Listeners(environment);
    const runtime = (this.#runtime = {
      environment,
      gate: new DomainGate(environment),
      hasWatchdog: !unsafeWithoutRules.includes('watchdog'),
      ready: policy.ready,
      onStatus: () => this.#watchers.emit(),
      onDecision: (entry: JournalEntry) => this.#decisions.emit(entry),
    });
    const queries = (this.#queries = new StandingQueries(ring, () => this.#seat.findHost()));
    const isWatched = (): boolean => this.#watchers.size > 0;
    const member = new Member({ ring, loops, runtime, row, queries, isWatched });
    this.#seat = new Seat({ ring, space, loops, runtime, member, signal });
    this.#stops = [
      ...member.listen(),
      this.#seat.start(),
      policy.observe(runtime.onStatus),
      ring.on('statuschange', () => ring.status === 'left' && this.close()),
    ];
    try {
      if (options.builtIns !== false) this.#builtIns = startBuiltIns(this.#kit(), options);
    } catch (error) {
      this.close();
      throw error;
    }
  }

  get isClosed(): boolean {
    return this.#closing.signal.aborted;
  }

  get isHost(): boolean {
    return this.#seat.isHost;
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
    return this.#loops.goalOf(inner, options, () => this.#seat.prompt());
  }

  query<Row = Readonly<Record<string, Value>>>(
    sql: string,
    onResult: (result: QueryResult<Row>) => void,
    { onError = error => this.ring.environment.reportError(error) }: QueryOptions = {},
  ): () => void {
    this.#checkOpen();
    return this.#queries.add(sql, onResult as (result: QueryResult<unknown>) => void, onError);
  }

  loops(): LoopStatus[] {
    return this.#loops.all.map(loop => loop.status);
  }

  watch(listener: () => void): () => void {
    const stop = this.#watchers.add(listener);
    if (this.#watchers.size === 1 && !this.isClosed) void this.#queries.lease(null);
    return stop;
  }

  onDecision(listener: (entry: JournalEntry) => void): () => void {
    return this.#decisions.add(listener);
  }

  journal(): Promise<JournalEntry[]> {
    return this.#seat.journal();
  }

  close(): void {
    if (this.isClosed) return;
    this.#closing.abort();
    for (const loop of this.#loops.all) this.#loops.remove(loop);
    for (const stop of this.#stops) stop();
    this.#queries.clear();
    this.#seat.vacate();
    this.#watchers.emit();
  }

  #add(definition: Definition): () => void {
    this.#checkOpen();
    const loop = this.#loops.add(definition);
    if (definition.of.scope === 'ring') this.#seat.run(loop);
    else void new Runner(loop, tabSite(loop, this.#runtime.gate), this.#runtime, loop.signal).run();
    this.#watchers.emit();
    return () => {
      this.#loops.remove(loop);
      this.#watchers.emit();
    };
  }

  #kit(): Kit {
    return {
      ring: this.ring,
      signal: this.#closing.signal,
      loop: definition => this.loop(definition),
      commandLoop: definition => this.commandLoop(definition),
      goalOf: (inner, options) => this.goalOf(inner, options),
      section: (name, schema) => this.#sections.declare(name, schema),
      modeOf: name => (this.isClosed ? 'off' : this.#loops.get(name).mode),
      onPolicy: listener => void this.#stops.push(this.policy.observe(() => listener())),
      fail: (name, error) => this.#fail(name, error),
      attributes: read => this.#row.add(read),
      metrics: () => this.#row.metrics(),
    };
  }

  #fail(name: string, error: unknown): void {
    const { environment, id: tab } = this.ring;
    const loop = this.#loops.find(name);
    if (!loop) return;
    const [id, atMs] = [randomName(environment), environment.wallMs()];
    const text = clip(`the action failed: ${messageOf(error)}`);
    const value = loop.samples.at(-1)?.value ?? 0;
    const entry = { id, loop: name, kind: 'failure', atMs, value, text, tab } as const;
    loop.addEntry(entry);
    this.#decisions.emit(entry);
    this.#watchers.emit();
  }

  #builtIn<Name extends 'cache' | 'deploy'>(name: Name): BuiltInApi[Name] {
    if (this.#builtIns) return this.#builtIns[name];
    throw new ManagementError(
      'invalid-argument',
      `${name} needs the built-in loops, which are off`,
    );
  }

  #checkOpen(): void {
    if (this.isClosed) throw new ManagementError('closed', 'the manager was closed');
  }
}
