import * as v from 'valibot';
import { planQuery } from '../aggregation/query-plan.ts';
import { invalid } from '../errors.ts';
import type { Sections } from '../policy/sections.ts';
import {
  checkArgument,
  finiteSchema,
  goalSchema,
  limitsSchema,
  modeSchema,
  nameSchema,
  positiveSchema,
} from '../schemas.ts';
import {
  RANKS,
  type CommandLoop,
  type Goal,
  type Mode,
  type SettingActuator,
  type SettingLoop,
} from './definition.ts';
import type { Claimant } from './domain-gate.ts';
import { clamp, type Range } from './rules.ts';
import type { JournalEntry, LoopState, LoopStatus } from './status.ts';

const SAMPLES_KEPT = 120;
const ENTRIES_KEPT = 20;
const DAY_MS = 86_400_000;

export type Definition =
  | { readonly kind: 'setting'; readonly of: SettingLoop<unknown> }
  | { readonly kind: 'command'; readonly of: CommandLoop<unknown> };

const upToADay = (min: number): v.GenericSchema<number> =>
  v.pipe(finiteSchema, v.minValue(min), v.maxValue(DAY_MS));

const baseEntries = {
  name: nameSchema,
  scope: v.picklist(['tab', 'ring']),
  domain: nameSchema,
  rank: v.optional(v.picklist(RANKS)),
  everyMs: upToADay(10),
  section: v.optional(nameSchema),
  mode: v.optional(modeSchema),
  label: v.optional(v.string()),
  report: v.optional(v.function()),
  detect: v.function(),
  analyse: v.function(),
};
const actuatorEntries = { name: v.pipe(v.string(), v.nonEmpty()), settleMs: upToADay(0) };
const SCHEMAS = {
  setting: v.object({
    ...baseEntries,
    actuator: v.object({
      ...actuatorEntries,
      min: finiteSchema,
      max: finiteSchema,
      stepMax: v.optional(positiveSchema),
      get: v.function(),
      set: v.function(),
    }),
  }),
  command: v.object({
    ...baseEntries,
    actuator: v.object({
      ...actuatorEntries,
      apply: v.function(),
      restore: v.optional(v.function()),
    }),
  }),
};

function checkDefinition({ kind, of }: Definition): void {
  checkArgument('loop', SCHEMAS[kind], of);
  if (kind === 'setting') checkArgument('loop.actuator', limitsSchema, of.actuator);
  if (typeof of.goal !== 'function') checkArgument('loop.goal', goalSchema, of.goal);
  if (of.scope === 'tab' && (of.query !== undefined || of.report)) {
    throw invalid(`query and report need the scope 'ring'`);
  }
  if (of.query !== undefined) planQuery(of.query);
}

/** A loop in one tab: its definition under the policy, and what the tab knows of its state. */
export class Loop {
  readonly definition: Definition;
  readonly claimant: Claimant;
  /** The loop that sets this one's goal, and the middle of the band that it wants. */
  outer: { readonly loop: Loop; middle: number | null } | null = null;
  state: LoopState = 'resting';
  reason = '';
  samples: LoopStatus['samples'] = [];
  journal: readonly JournalEntry[] = [];
  readonly #sections: Sections;
  readonly #removal = new AbortController();

  constructor(definition: Definition, sections: Sections) {
    checkDefinition(definition);
    const { name, domain, rank = 'other' } = definition.of;
    this.definition = definition;
    this.claimant = { name, domain, rank };
    this.#sections = sections;
  }

  get name(): string {
    return this.claimant.name;
  }

  /** Fires when the loop is removed. */
  get signal(): AbortSignal {
    return this.#removal.signal;
  }

  get mode(): Mode {
    const { section = this.name, mode = 'on' } = this.definition.of;
    return this.#sections.common(this.name).mode ?? this.#sections.common(section).mode ?? mode;
  }

  /** The goal of the definition, under that of the policy, shifted by the outer loop. */
  get goal(): Goal {
    const { goal } = this.definition.of;
    const wanted = this.#sections.common(this.name).goal ?? {};
    const merged = { ...(typeof goal === 'function' ? goal() : goal), ...wanted };
    // A bound of the policy wins over an opposite bound of the definition that contradicts it.
    const { min, max } = v.is(goalSchema, merged) ? merged : wanted;
    const shift = (this.#outerMiddle ?? middleOf({ min, max })) - middleOf({ min, max });
    return {
      ...(min !== undefined && { min: min + shift }),
      ...(max !== undefined && { max: max + shift }),
    };
  }

  /** Changes when the policy or an outer loop sets another goal. */
  get goalVersion(): string {
    return JSON.stringify([this.#sections.common(this.name).goal, this.#outerMiddle]);
  }

  get status(): LoopStatus {
    const { scope, domain, section = this.name, label = '' } = this.definition.of;
    const { name, mode, goal, samples, journal } = this;
    const [state, reason] = mode === 'off' ? (['off', ''] as const) : [this.state, this.reason];
    return { name, scope, domain, section, label, mode, goal, state, reason, samples, journal };
  }

  /** The policy's limits can only narrow those of the actuator. */
  rangeOf({ min, max, stepMax = defaultStep(max - min) }: SettingActuator): Range {
    const limits = this.#sections.common(this.name).limits ?? {};
    return {
      min: clamp(limits.min ?? min, min, max),
      max: clamp(limits.max ?? max, min, max),
      stepMax: Math.min(limits.stepMax ?? stepMax, stepMax),
    };
  }

  addSample(sample: LoopStatus['samples'][number]): void {
    if (this.samples.at(-1)?.atMs === sample.atMs) return;
    this.samples = [...this.samples, sample].slice(-SAMPLES_KEPT);
  }

  addEntry(entry: JournalEntry): void {
    if (this.journal.some(({ id }) => id === entry.id)) return;
    this.journal = [...this.journal, entry].slice(-ENTRIES_KEPT);
  }

  remove(): void {
    this.#removal.abort();
  }

  get #outerMiddle(): number | null {
    return this.outer?.loop.mode === 'on' ? this.outer.middle : null;
  }
}

/** The middle of a band. For a band with one bound, that bound. */
export function middleOf({ min, max }: Goal): number {
  return ((min ?? max ?? 0) + (max ?? min ?? 0)) / 2;
}

/** Half of the range; a whole number where the range is one, so that a count stays a count. */
function defaultStep(width: number): number {
  return Number.isInteger(width) ? Math.ceil(width / 2) : width / 2;
}
