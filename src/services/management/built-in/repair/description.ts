import * as v from 'valibot';
import type { ObjectClass, Ref, Where } from '../../../objects/index.ts';
import { ManagementError } from '../../errors.ts';

/** The remedies for a sick part, in their default order. */
export const REMEDIES = ['restart', 'move', 'replace', 'fallback'] as const;
export type Remedy = (typeof REMEDIES)[number];

/** One part of a deployment. If its class has a method `health`, the part is sick unless that returns true or nothing. */
export interface PartDescription {
  readonly class: ObjectClass;
  /** The number of instances. Default 1. */
  readonly count?: number;
  /** The attributes that the offer of each host must have. */
  readonly where?: Where;
  /** Keeps the instances in different browsers. */
  readonly apart?: 'browser';
  /** Allows a sick or deleted instance to be replaced by one with a new state. Default false. */
  readonly isReplaceable?: boolean;
  /** A subclass of `class` that replaces an instance as the last remedy. Needs `isReplaceable`. */
  readonly fallback?: ObjectClass;
}

/** The architecture that the repair loop keeps. */
export interface DeploymentDescription {
  /** 1 to 32 letters, digits, `_` or `-`, like the names of parts. */
  readonly name: string;
  /** At most 24 instances in all. */
  readonly parts: { readonly [name: string]: PartDescription };
  /** Binds the port of each instance of `from` to an instance of `to`, in turn. */
  readonly bindings?: readonly {
    readonly from: string;
    readonly port: string;
    readonly to: string;
  }[];
  /** The remedies to try, one after the other. Default: restart, move, replace, fallback. */
  readonly ladder?: readonly Remedy[];
}

/** A deployment is assembled in one transaction, which can change 32 objects. */
const INSTANCE_COUNT_MAX = 24;

const name = v.pipe(
  v.string(),
  v.regex(/^[\w-]{1,32}$/, 'expected 1 to 32 letters, digits, _ or -'),
);
const attribute = v.union([v.string(), v.pipe(v.number(), v.finite()), v.boolean()]);

const PART_FIELDS = {
  count: v.optional(
    v.pipe(v.number(), v.integer(), v.minValue(1), v.maxValue(INSTANCE_COUNT_MAX)),
    1,
  ),
  where: v.optional(v.record(v.string(), v.union([attribute, v.array(attribute)])), {}),
  apart: v.nullish(v.literal('browser'), null),
  isReplaceable: v.optional(v.boolean(), false),
};

const FIELDS = {
  name,
  bindings: v.optional(
    v.pipe(v.array(v.strictObject({ from: name, port: v.string(), to: name })), v.maxLength(64)),
    [],
  ),
  ladder: v.optional(v.pipe(v.array(v.picklist(REMEDIES)), v.maxLength(16)), [...REMEDIES]),
};

const objectClass = v.custom<ObjectClass>(
  given => typeof given === 'function' && typeof (given as ObjectClass).type === 'string',
  'expected a subclass of RingObject with a static type',
);

const GIVEN = v.strictObject({
  ...FIELDS,
  parts: v.record(
    name,
    v.strictObject({ ...PART_FIELDS, class: objectClass, fallback: v.optional(objectClass) }),
  ),
});

/** A description as the ring stores it: classes are named by their types. */
export const STORED = v.object({
  ...FIELDS,
  parts: v.record(
    name,
    v.object({ ...PART_FIELDS, type: v.string(), fallback: v.nullable(v.string()) }),
  ),
});

export type Stored = v.InferOutput<typeof STORED>;
export type StoredPart = Stored['parts'][string];

/** The place of one instance in a deployment. */
export interface InstancePlace {
  /** Such as `payment/0`. */
  readonly name: string;
  readonly partName: string;
  readonly index: number;
  readonly part: StoredPart;
  /** The first instance in this place. */
  readonly first: Ref;
}

export function seatsOf(stored: Stored): InstancePlace[] {
  return Object.entries(stored.parts).flatMap(([partName, part]) =>
    Array.from({ length: part.count }, (_, index) => {
      const seat = `${partName}/${index}`;
      return {
        name: seat,
        partName,
        index,
        part,
        first: { type: part.type, name: `${stored.name}/${seat}` },
      };
    }),
  );
}

/** The seat that each bound port of a seat leads to. */
export function portsOf(
  { bindings, parts }: Stored,
  seat: InstancePlace,
): { port: string; to: string }[] {
  return bindings
    .filter(({ from }) => from === seat.partName)
    .map(({ port, to }) => ({ port, to: `${to}/${seat.index % (parts[to]?.count ?? 1)}` }));
}

export function typesOf({ parts }: Stored): string[] {
  return Object.values(parts).flatMap(({ type, fallback }) =>
    fallback === null ? [type] : [type, fallback],
  );
}

export function refuse(path: string, problem: string): never {
  throw new ManagementError(
    'invalid-argument',
    `the deployment is not valid at ${path || 'its root'}: ${problem}`,
    { path },
  );
}

/** Throws `invalid-argument`, with the path of the first error. */
export function checkDescription(description: DeploymentDescription): Stored {
  const parsed = v.safeParse(GIVEN, description, { abortEarly: true });
  if (!parsed.success) refuse(v.getDotPath(parsed.issues[0]) ?? '', parsed.issues[0].message);
  const given = parsed.output;
  const parts = Object.entries(given.parts).map(
    ([partName, { class: Class, fallback, ...part }]) => {
      const path = `parts.${partName}.fallback`;
      if (fallback && !isSubclass(fallback, Class)) {
        refuse(path, `expected a subclass of ${Class.type}`);
      }
      if (fallback && !part.isReplaceable) {
        refuse(path, 'a fallback starts with a new state, so the part must be isReplaceable');
      }
      return [partName, { ...part, type: Class.type, fallback: fallback?.type ?? null }] as const;
    },
  );
  const count = parts.reduce((sum, [, part]) => sum + part.count, 0);
  if (count === 0 || count > INSTANCE_COUNT_MAX) {
    refuse('parts', `expected 1 to ${INSTANCE_COUNT_MAX} instances, got ${count}`);
  }
  const classOf = (path: string, part: string): ObjectClass =>
    (Object.hasOwn(given.parts, part) && given.parts[part]?.class) ||
    refuse(path, `there is no part ${part}`);
  given.bindings.forEach(({ from, port, to }, i) => {
    const { ports = {}, type } = classOf(`bindings.${i}.from`, from);
    const Target = classOf(`bindings.${i}.to`, to);
    const Wanted =
      (Object.hasOwn(ports, port) && ports[port]) ||
      refuse(`bindings.${i}.port`, `${type} has no port ${port}`);
    if (!isSubclass(Target, Wanted)) {
      refuse(`bindings.${i}.to`, `the port needs ${Wanted.type}, got ${Target.type}`);
    }
    const isRepeated =
      given.bindings.findIndex(other => other.from === from && other.port === port) < i;
    if (isRepeated) refuse(`bindings.${i}`, `port ${port} of ${from} is bound twice`);
  });
  return { ...given, parts: Object.fromEntries(parts) };
}

function isSubclass(Class: ObjectClass, Base: ObjectClass): boolean {
  return Class === Base || Object.prototype.isPrototypeOf.call(Base, Class);
}
