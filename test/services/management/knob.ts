import { expect } from 'chai';
import {
  ManagementError,
  type JournalEntry,
  type LoopStatus,
  type Manager,
  type SettingLoop,
} from '../../../src/services/management/index.ts';
import { errorOf } from '../../support/errors.ts';

/** A setting for tests, with a loop that raises it while the value is above 10, and lowers it below 5. */
export class Knob {
  setting = 0;
  /** Every `set`, with the time of the tab's clock. */
  readonly sets: { setting: number; atMs: number; id: string; epoch: number; tab: string }[] = [];
  sampleCount = 0;
  value: (knob: Knob) => number | null;

  constructor(value: Knob['value'] = () => 20) {
    this.value = value;
  }

  get settings(): number[] {
    return this.sets.map(({ setting }) => setting);
  }

  add(
    manager: Manager,
    changes: Partial<Omit<SettingLoop, 'actuator'>> & {
      actuator?: Partial<SettingLoop['actuator']>;
    } = {},
  ): () => void {
    const { name = 'knob' } = changes;
    const { environment, id: tab } = manager.ring;
    return manager.loop({
      name,
      scope: 'tab',
      domain: name,
      everyMs: 1_000,
      goal: { min: 5, max: 10 },
      detect: () => (this.sampleCount++, this.value(this)),
      analyse: ({ side }) => ({ change: side === 'above' ? 1 : -1, why: 'test' }),
      ...changes,
      actuator: {
        name,
        min: -100,
        max: 100,
        settleMs: 0,
        get: () => this.setting,
        set: (setting, action) => {
          this.setting = setting;
          this.sets.push({ setting, atMs: environment.wallMs(), tab, ...action });
        },
        ...changes.actuator,
      },
    });
  }
}

/** The fields of a loop that has a domain of its own, and wants its value to be 0. */
export function basicsOf(name: string, scope: 'tab' | 'ring', everyMs = 1_000) {
  return { name, scope, domain: name, everyMs, goal: { max: 0 } };
}

export function statusOf(manager: Manager, name = 'knob'): LoopStatus {
  return manager.loops().find(loop => loop.name === name)!;
}

/** Collects the decisions of the managers from now on. */
export function decisionsOf(...managers: Manager[]): JournalEntry[] {
  const entries: JournalEntry[] = [];
  for (const manager of managers) manager.on('decision', entry => entries.push(entry));
  return entries;
}

/** The `ManagementError` that the call throws or rejects with. */
export async function refusal(call: () => unknown): Promise<ManagementError> {
  const error = await errorOf(call);
  expect(error).to.be.instanceOf(ManagementError);
  return error as ManagementError;
}
