import {
  refTo,
  RingObject,
  type Inspection,
  type Ref,
  type Space,
  type WaitOptions,
} from '../../../objects/index.ts';
import { portsOf, seatsOf, type InstancePlace, type Stored } from './description.ts';

/** The composite whose parts are the present instances of a deployment. */
export class Assembly extends RingObject {
  static readonly type = 'tabring.deployment';
}

/** One seat as the ring has it. */
export interface Instance {
  readonly seat: InstancePlace;
  readonly ref: Ref;
  readonly view: Inspection;
  /** Whether the composite lists it. */
  readonly isListed: boolean;
}

export interface Architecture {
  readonly instances: readonly Instance[];
  /** Listed parts for which the description has no seat. */
  readonly surplus: readonly string[];
}

export async function readArchitecture(
  space: Space,
  stored: Stored,
  options: WaitOptions,
): Promise<Architecture> {
  const { parts } = await space.inspect(refTo(Assembly, stored.name), options);
  const seats = seatsOf(stored);
  const instances = await Promise.all(
    seats.map(async (seat): Promise<Instance> => {
      const listed = parts[seat.name];
      const isListed =
        listed !== undefined && [seat.part.type, seat.part.fallback].includes(listed.type);
      const ref = isListed ? { type: listed.type, name: listed.name } : seat.first;
      return { seat, ref, isListed, view: await space.inspect(ref, options) };
    }),
  );
  const kept = new Set(instances.filter(({ isListed }) => isListed).map(({ seat }) => seat.name));
  return { instances, surplus: Object.keys(parts).filter(name => !kept.has(name)) };
}

/** The ports of an instance that do not lead where they should. A port to a deleted instance waits for its successor. */
export function wrongPorts(
  stored: Stored,
  instance: Instance,
  all: readonly Instance[],
): { port: string; to: Ref }[] {
  return portsOf(stored, instance.seat).flatMap(({ port, to }) => {
    const target = all.find(({ seat }) => seat.name === to);
    const bound = instance.view.ports[port];
    const isRight = bound?.type === target?.ref.type && bound?.name === target?.ref.name;
    return !target || target.view.isDeleted || isRight ? [] : [{ port, to: target.ref }];
  });
}

/** Puts `by` into the seat, if the seat still has the instance with the name `object`. */
export type Replacement = { readonly seat: string; readonly object: string; readonly by: Ref };

/**
 * Creates, lists and binds what is missing, in one transaction, and then gives new instances a host. It deletes no
 * object, and does not revive a deleted one.
 */
export async function assemble(
  space: Space,
  stored: Stored,
  options: WaitOptions,
  replacement?: Replacement,
): Promise<void> {
  const { instances: found, surplus } = await readArchitecture(space, stored, options);
  const old = found.find(
    ({ seat, ref }) => seat.name === replacement?.seat && ref.name === replacement.object,
  );
  const all = [...found];
  if (replacement && old) {
    const view = await space.inspect(replacement.by, options);
    all[found.indexOf(old)] = { ...old, ref: replacement.by, isListed: false, view };
  }
  const living = all.filter(({ view }) => !view.isDeleted);
  const unlisted = living.filter(({ isListed }) => !isListed);
  const unbound = living.flatMap(owner =>
    wrongPorts(stored, owner, all).map(wrong => ({ owner, ...wrong })),
  );
  const removed = [...surplus, ...(old?.isListed ? [old.seat.name] : [])];
  if (removed.length + unlisted.length + unbound.length === 0) return;
  const assembly = refTo(Assembly, stored.name);
  await space.reconfigure(steps => {
    for (const name of removed) steps.remove(assembly, name);
    for (const { seat, ref } of unlisted) {
      steps.create(ref);
      steps.add(assembly, seat.name, ref);
    }
    for (const { owner, port, to } of unbound) steps.bind(owner.ref, port, to);
  }, options);
  await Promise.all(unlisted.map(({ ref }) => space.create(ref, options)));
}
