import { invalid, ManagementError } from '../errors.ts';
import type { Sections } from '../policy/sections.ts';
import type { GoalActuatorOptions, SettingActuator } from './definition.ts';
import { Loop, middleOf, type Definition } from './loop.ts';
import { OUTER_SLOWNESS_MIN } from './rules.ts';

/** Each round carries the state of all ring loops. */
const RING_LOOPS_MAX = 24;

/** The loops of a manager. Enforces rule 3. */
export class LoopSet {
  readonly #loops = new Map<string, Loop>();
  readonly #innerLoops = new WeakMap<object, Loop>();
  readonly #sections: Sections;
  readonly #isOwnershipChecked: boolean;

  constructor(sections: Sections, isOwnershipChecked: boolean) {
    this.#sections = sections;
    this.#isOwnershipChecked = isOwnershipChecked;
  }

  get all(): Loop[] {
    return [...this.#loops.values()];
  }

  get ofRing(): Loop[] {
    return this.all.filter(loop => loop.definition.of.scope === 'ring');
  }

  find(name: string): Loop | undefined {
    return this.#loops.get(name);
  }

  /** Throws `invalid-argument` if there is no such loop. */
  get(name: string): Loop {
    const loop = this.find(name);
    if (loop) return loop;
    throw invalid(`there is no loop called ${name}`);
  }

  add(definition: Definition): Loop {
    const loop = new Loop(definition, this.#sections);
    const { name, scope, actuator } = definition.of;
    if (this.#loops.has(name)) {
      throw new ManagementError('owned', `a loop called ${name} exists already`);
    }
    const owner = this.all.find(other => other.definition.of.actuator.name === actuator.name);
    if (owner && this.#isOwnershipChecked) {
      const advice = `set that loop's goal instead, with goalOf('${owner.name}', …)`;
      const problem = `the loop ${owner.name} owns the actuator ${actuator.name}: ${advice}`;
      throw new ManagementError('owned', problem);
    }
    if (scope === 'ring' && this.ofRing.length === RING_LOOPS_MAX) {
      throw new ManagementError('limit', `a manager has at most ${RING_LOOPS_MAX} ring loops`);
    }
    const inner = this.#innerLoops.get(actuator);
    if (inner) {
      checkNesting(definition, inner.definition);
      inner.outer = { loop, middle: null };
    }
    this.#loops.set(name, loop);
    return loop;
  }

  remove(loop: Loop): void {
    loop.remove();
    if (this.find(loop.name) === loop) this.#loops.delete(loop.name);
    for (const other of this.all) if (other.outer?.loop === loop) other.outer = null;
  }

  /** `onSet` is called after the goal has changed. */
  goalOf(name: string, options: GoalActuatorOptions, onSet: () => void): SettingActuator {
    const inner = this.get(name);
    const actuator: SettingActuator = {
      ...options,
      name: `the goal of ${name}`,
      get: () => inner.outer?.middle ?? middleOf(inner.goal),
      set: middle => {
        if (inner.outer) inner.outer.middle = middle;
        onSet();
      },
    };
    this.#innerLoops.set(actuator, inner);
    return actuator;
  }
}

function checkNesting({ of: outer }: Definition, { of: inner }: Definition): void {
  const everyMsMin = OUTER_SLOWNESS_MIN * inner.everyMs;
  if (outer.everyMs < everyMsMin) {
    const problem = `a loop that sets the goal of ${inner.name} needs everyMs of at least ${everyMsMin}, got ${outer.everyMs}`;
    throw invalid(problem);
  }
  if (outer.scope === 'tab' && inner.scope === 'ring') {
    throw invalid(`only a ring loop can set the goal of the ring loop ${inner.name}`);
  }
}
