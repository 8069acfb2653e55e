import { describe } from '../../../kit/checks.ts';
import { checkName, keyOf, refOf } from '../refs.ts';
import { checks, invalid, ObjectsError } from '../errors.ts';
import { LIMITS } from '../limits.ts';
import { isWaiting, type Head } from '../rows.ts';
import type { Reconfiguration } from '../space-types.ts';
import type { Tab } from '../tab.ts';
import type { Ref, Target } from '../types.ts';
import type { Packed } from '../values.ts';
import { checkReaches, reaches } from './directory.ts';
import { BLANK, type Workspace } from './workspace.ts';

/** Changes to the objects of one call or one reconfiguration, which may reach 32 of them. */
export class Assembly {
  readonly #workspace: Workspace;
  readonly #touched = new Set<string>();

  constructor(workspace: Workspace) {
    this.#workspace = workspace;
  }

  /** Counts the object. Throws `too-large` if it is one too many. */
  touch(ref: Ref): void {
    if (this.#touched.size >= LIMITS.objectsPerCall && !this.#touched.has(keyOf(ref))) {
      const text = `one call or reconfiguration can reach at most ${LIMITS.objectsPerCall} objects`;
      throw new ObjectsError('too-large', text);
    }
    this.#touched.add(keyOf(ref));
  }

  /** Deletes the object, and its parts that are in no other composite. */
  async destroy(ref: Ref): Promise<void> {
    const head = await this.#ifLive(ref);
    if (!head) return;
    this.#workspace.change(ref, { head: { ...BLANK, status: 'deleted' } });
    for (const composite of head.composites) {
      const entries = Object.entries((await this.#ifLive(composite))?.parts ?? {});
      const others = entries.filter(([, part]) => keyOf(part) !== keyOf(ref));
      if (others.length === entries.length) continue;
      this.#workspace.change(composite, { head: { parts: Object.fromEntries(others) } });
    }
    for (const part of Object.values(head.parts)) {
      if ((await this.#leave(part, ref)) === 0) await this.destroy(part);
    }
  }

  /** Creates the object unless it exists. With a state, also replaces that. */
  async create(ref: Ref, state: Packed | null = null): Promise<Head> {
    this.touch(ref);
    const workspace = this.#workspace;
    const head = await workspace.open(ref);
    await checkReaches(workspace.tab, ref, head);
    if (head?.status === 'live' && !state) return head;
    return workspace.enliven(ref, workspace.tab.classes.get(ref.type), state);
  }

  async bind(owner: Ref, port: string, target: Ref | null): Promise<void> {
    if (target?.birth !== undefined) await this.create(target);
    const ports = withEntry((await this.create(owner)).ports, port, target);
    this.#workspace.change(owner, { head: { ports } });
  }

  async add(composite: Ref, name: string, part: Ref): Promise<void> {
    const whole = await this.create(composite);
    const piece = await this.create(part);
    const taken = Object.hasOwn(whole.parts, name) ? whole.parts[name] : undefined;
    if (taken && keyOf(taken) === keyOf(part)) return;
    if (taken) throw invalid(`${keyOf(composite)} already has a part named ${describe(name)}`);
    if (await this.#isWithin(composite, part, new Set())) {
      throw new ObjectsError('cycle', `${keyOf(composite)} would be a part of itself`);
    }
    const parts = withEntry(whole.parts, name, { ...part, birth: piece.birth });
    this.#workspace.change(composite, { head: { parts } });
    const others = piece.composites.filter(other => keyOf(other) !== keyOf(composite));
    const composites = [...others, { ...composite, birth: whole.birth }];
    this.#workspace.change(part, { head: { composites } });
    await this.#updateHold(part);
  }

  async remove(composite: Ref, name: string): Promise<void> {
    const before = (await this.create(composite)).parts;
    const part = Object.hasOwn(before, name) ? before[name] : undefined;
    if (!part) throw invalid(`${keyOf(composite)} has no part named ${describe(name)}`);
    const parts = withEntry(before, name, null);
    this.#workspace.change(composite, { head: { parts } });
    if (Object.values(parts).every(other => keyOf(other) !== keyOf(part))) {
      await this.#leave(part, composite);
    }
  }

  async freeze(ref: Ref, isFrozen: boolean): Promise<void> {
    const { parts } = await this.create(ref);
    this.#workspace.change(ref, { head: { isFrozen } });
    for (const part of Object.values(parts)) await this.#updateHold(part);
  }

  /** Takes the composite off the part's list. Returns how many are left; null without the part. */
  async #leave(part: Ref, composite: Ref): Promise<number | null> {
    const head = await this.#ifLive(part);
    if (!head) return null;
    const composites = head.composites.filter(other => keyOf(other) !== keyOf(composite));
    const touchedMs = this.#workspace.tab.time.now();
    this.#workspace.change(part, { head: { composites, touchedMs } });
    await this.#updateHold(part);
    return composites.length;
  }

  /** A part stores whether a composite is frozen, so that its turns read no other head. */
  async #updateHold(ref: Ref): Promise<void> {
    const head = await this.#ifLive(ref);
    if (!head) return;
    const above = await Promise.all(head.composites.map(other => this.#ifLive(other)));
    const isHeld = above.some(other => other !== null && isWaiting(other));
    if (isHeld === head.isHeld) return;
    this.#workspace.change(ref, { head: { isHeld } });
    for (const part of Object.values(head.parts)) await this.#updateHold(part);
  }

  async #isWithin(ref: Ref, outer: Ref, seen: Set<string>): Promise<boolean> {
    if (keyOf(ref) === keyOf(outer)) return true;
    if (seen.has(keyOf(ref))) return false;
    seen.add(keyOf(ref));
    for (const composite of (await this.#ifLive(ref))?.composites ?? []) {
      if (await this.#isWithin(composite, outer, seen)) return true;
    }
    return false;
  }

  async #ifLive(ref: Ref): Promise<Head | null> {
    this.touch(ref);
    const head = await this.#workspace.open(ref);
    return head?.status === 'live' && reaches(ref, head) ? head : null;
  }
}

function withEntry(record: Head['parts'], name: string, ref: Ref | null): Head['parts'] {
  const others = Object.entries(record).filter(([other]) => other !== name);
  return Object.fromEntries(ref ? [...others, [name, ref]] : others);
}

type Step = (assembly: Assembly) => Promise<unknown>;

/** Calls `describeSteps`, and returns the validated steps. They can be run more than once. */
export function collectSteps(tab: Tab, describeSteps: (steps: Reconfiguration) => unknown): Step[] {
  checks.type('the argument of reconfigure', describeSteps, 'function');
  const steps: Step[] = [];
  const add = (target: Target, step: (assembly: Assembly, ref: Ref) => Promise<unknown>): void => {
    const ref = refOf(target);
    steps.push(assembly => step(assembly, ref));
  };
  const returned = describeSteps({
    create: target => add(target, (all, ref) => all.create(ref)),
    delete: target => add(target, (all, ref) => all.destroy(ref)),
    freeze: target => add(target, (all, ref) => all.freeze(ref, true)),
    thaw: target => add(target, (all, ref) => all.freeze(ref, false)),
    bind(owner, port, target) {
      const bound = refOf(target);
      checkPort(tab, refOf(owner), port, bound);
      add(owner, (all, ref) => all.bind(ref, port, bound));
    },
    unbind(owner, port) {
      checkPort(tab, refOf(owner), port, null);
      add(owner, (all, ref) => all.bind(ref, port, null));
    },
    add(composite, name, target) {
      const part = refOf(target);
      if (checkName(name, 'the name of a part') === '__proto__') {
        throw invalid('a part cannot be named __proto__');
      }
      add(composite, (all, ref) => all.add(ref, name, part));
    },
    remove: (composite, name) => add(composite, (all, ref) => all.remove(ref, name)),
    setState(target, given) {
      const state = tab.classes.get(refOf(target).type).packState(given);
      add(target, (all, ref) => all.create(ref, state));
    },
  });
  if (returned instanceof Promise) throw invalid('the function of reconfigure must not be async');
  return steps;
}

function checkPort({ classes }: Tab, owner: Ref, port: string, target: Ref | null): void {
  const { ports = {} } = classes.get(owner.type).Class;
  const Port = Object.hasOwn(ports, port) ? ports[port] : undefined;
  if (!Port) throw invalid(`${owner.type} has no port ${describe(port)} in static ports`);
  if (!target) return;
  // By type, not by `instanceof`: the tab may have registered another version of a class.
  let Class: unknown = classes.find(target.type)?.Class ?? target;
  for (; Class; Class = Object.getPrototypeOf(Class)) {
    if (Reflect.get(Class, 'type') === Port.type) return;
  }
  throw invalid(`the port ${port} of ${owner.type} needs a ${Port.type}, got a ${target.type}`);
}
