import type { PeerId } from '../../../../index.ts';
import {
  ObjectsError,
  type Attributes,
  type Space,
  type WaitOptions,
  type Where,
} from '../../../objects/index.ts';
import { messageOf } from '../../errors.ts';
import type { TabFacts, TabProbe } from '../tab-probe.ts';
import { readArchitecture, wrongPorts, type Architecture, type Instance } from './assembly.ts';
import type { Remedy, Stored, StoredPart } from './description.ts';
import type { Fault } from './ladder.ts';

/** Long enough for a takeover from a silent host. */
const TIMEOUT: WaitOptions = { timeoutMs: 10_000 };

/** Errors of a call of `health` that tell of the part. Any other `ObjectsError` tells of the ring. */
const SICK_CODES = new Set([
  'timeout',
  'no-host',
  'too-large',
  'unbound',
  'migration-failed',
  'corrupt',
]);

type Placed = Instance & { readonly host: TabFacts | null };
type Finding = Pick<Fault, 'kind' | 'text'>;

/** Compares deployments with their descriptions. The space must know all their classes. */
export class Examiner {
  readonly #space: Space;
  readonly #probe: TabProbe;
  /** The deployments in which the last audit found no fault, by their descriptions. */
  readonly #sound = new Map<
    string,
    { readonly instances: readonly Instance[]; readonly atMs: number }
  >();

  constructor(space: Space, probe: TabProbe) {
    this.#space = space;
    this.#probe = probe;
  }

  /** An audit reads much, so for `auditMs` after one without faults, only the health of the parts is checked. */
  async examine(stored: Stored, auditMs: number): Promise<Fault[]> {
    const key = JSON.stringify(stored);
    const atMs = this.#space.ring.environment.now();
    for (const [other, sound] of this.#sound) {
      if (atMs - sound.atMs >= auditMs) this.#sound.delete(other);
    }
    const checks = this.#sound
      .get(key)
      ?.instances.map(instance => sicknessOf(this.#space, instance));
    if (checks && (await Promise.all(checks)).every(finding => finding === null)) return [];
    this.#sound.delete(key);
    const architecture = await readArchitecture(this.#space, stored, TIMEOUT);
    const faults = await audit(this.#space, this.#probe, stored, architecture);
    if (faults.length === 0) this.#sound.set(key, { instances: architecture.instances, atMs });
    return faults;
  }
}

async function audit(
  space: Space,
  probe: TabProbe,
  stored: Stored,
  { instances, surplus }: Architecture,
): Promise<Fault[]> {
  const asked = new Map<PeerId, Promise<TabFacts | null>>();
  const factsOf = (peer: PeerId): Promise<TabFacts | null> => {
    const facts = asked.get(peer) ?? probe.ask(peer);
    asked.set(peer, facts);
    return facts;
  };
  const all = await Promise.all(
    instances.map(async (instance): Promise<Placed> => {
      const { host } = instance.view;
      return {
        ...instance,
        host: host && isPrescribed(instance.seat.part) ? await factsOf(host) : null,
      };
    }),
  );
  const faults = await Promise.all(
    all.map(async (instance): Promise<Fault[]> => {
      const finding =
        structureOf(stored, instance, all) ??
        (await sicknessOf(space, instance)) ??
        placeOf(instance, all);
      if (!finding) return [];
      const mayMove =
        (finding.kind === 'sick' || finding.kind === 'misplaced') && !instance.view.isPinned;
      const freeHost = mayMove ? await freeHostFor(instance, all, space, factsOf) : null;
      const where = {
        deployment: stored.name,
        seat: instance.seat.name,
        object: instance.ref.name,
      };
      return [{ ...finding, ...where, ladder: ladderOf(stored, instance), freeHost }];
    }),
  );
  const text = 'is not in the description';
  const extra = surplus.map(seat => faultOf(stored, { seat, kind: 'structure', text }));
  return [...faults.flat(), ...extra];
}

/** A fault that belongs to no object, and so has no remedy of the ladder. */
export function faultOf({ name }: Stored, found: Finding & Pick<Fault, 'seat'>): Fault {
  return { ...found, deployment: name, object: '', ladder: [], freeHost: null };
}

/** Whether the description says where the part's instances must run. */
export function isPrescribed({ where, apart }: StoredPart): boolean {
  return apart !== null || Object.keys(where).length > 0;
}

function structureOf(stored: Stored, instance: Instance, all: readonly Instance[]): Finding | null {
  if (instance.view.isDeleted) return { kind: 'deleted', text: 'was deleted' };
  if (!instance.isListed) return { kind: 'structure', text: 'is missing' };
  const [wrong] = wrongPorts(stored, instance, all);
  return wrong
    ? { kind: 'structure', text: `has its port ${wrong.port} not bound to ${wrong.to.name}` }
    : null;
}

async function sicknessOf(space: Space, { ref, view }: Instance): Promise<Finding | null> {
  const proxy = space.with(ref, TIMEOUT) as { readonly health?: () => Promise<unknown> };
  if (!proxy.health || view.isFrozen) return null;
  const sick = (reason: string): Finding => ({
    kind: 'sick',
    text: `is sick (${reason.slice(0, 100)})`,
  });
  try {
    const health = await proxy.health();
    return health === true || health === undefined
      ? null
      : sick(typeof health === 'string' ? health : 'health returned neither true nor nothing');
  } catch (error) {
    if (error instanceof ObjectsError && !SICK_CODES.has(error.code)) return null;
    return sick(messageOf(error));
  }
}

function placeOf(instance: Placed, all: readonly Placed[]): Finding | null {
  const { seat, host } = instance;
  if (!isPrescribed(seat.part)) return null;
  if (!host) return { kind: 'misplaced', text: 'has no host that answers' };
  if (!matches(host.offer, seat.part.where)) {
    return { kind: 'misplaced', text: 'runs in a tab that does not match where' };
  }
  const earlier = all.filter(other => other.seat.index < seat.index);
  return browsersToAvoid(instance, earlier).includes(host.browser)
    ? { kind: 'misplaced', text: 'shares a browser with another instance' }
    : null;
}

function matches(offer: Attributes, where: Where): boolean {
  return Object.entries(where).every(([name, wanted]) =>
    [wanted].flat().some(value => value === offer[name]),
  );
}

function browsersToAvoid({ seat }: Placed, all: readonly Placed[]): string[] {
  const siblings = all.filter(
    other => other.seat.partName === seat.partName && other.seat !== seat,
  );
  return seat.part.apart === null ? [] : siblings.flatMap(({ host }) => host?.browser ?? []);
}

async function freeHostFor(
  instance: Placed,
  all: readonly Placed[],
  space: Space,
  factsOf: (peer: PeerId) => Promise<TabFacts | null>,
): Promise<PeerId | null> {
  const Class = space.classOf(instance.ref.type);
  if (!Class) return null;
  const avoided = browsersToAvoid(instance, all);
  for (const { peer } of await space.find(Class, instance.seat.part.where, { timeoutMs: 3_000 })) {
    if (peer === instance.view.host) continue;
    const facts = isPrescribed(instance.seat.part) ? await factsOf(peer) : undefined;
    if (facts === undefined || (facts && !avoided.includes(facts.browser))) return peer;
  }
  return null;
}

function ladderOf({ ladder }: Stored, { seat: { part }, view }: Instance): Remedy[] {
  const isAllowed = {
    restart: !view.isPinned,
    move: true,
    replace: part.isReplaceable,
    fallback: part.fallback !== null,
  };
  return ladder.filter(remedy => isAllowed[remedy]);
}
