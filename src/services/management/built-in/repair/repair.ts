import * as v from 'valibot';
import { sharedTime } from '../../../../kit/time/index.ts';
import { idOf, type PeerId } from '../../../../index.ts';
import type { Space } from '../../../objects/index.ts';
import type { Kit } from '../../kit.ts';
import type {
  ActionContext,
  DetectContext,
  Order,
  Sample,
  Situation,
} from '../../loop/definition.ts';
import { numberField } from '../shared.ts';
import { assemble, readArchitecture } from './assembly.ts';
import { DEPLOYMENTS_KEY, descriptionsIn, type Deployments } from './deployments.ts';
import { REMEDIES, STORED, typesOf, type Stored } from './description.ts';
import { faultOf, type Examiner } from './examine.ts';
import { CLIMBS, FAULT, nextRepair, type Fault, type Repair } from './ladder.ts';
import { byLibrary } from '../../../../kit/writes.ts';

export interface RepairSettings {
  /** The time between calls of `health` while all deployments match their descriptions. Default 3,000. */
  readonly checkMs: number;
  /** The time between checks of parts, bindings and hosts. Default 15,000. */
  readonly auditMs: number;
  /** A part starts at the first rung again when its last remedy is this old. Default 600,000. */
  readonly forgetMs: number;
}

const SETTINGS = v.object({
  checkMs: numberField(3_000, 1_000),
  auditMs: numberField(15_000, 0),
  forgetMs: numberField(600_000, 10_000),
});

const HANDLER = 'tabring/management/examine/1';
const EXAMINE_MS = 30_000;

const COMMAND = v.object({ fault: FAULT, step: v.picklist([...REMEDIES, 'assemble', 'give-up']) });
type Command = v.InferOutput<typeof COMMAND>;

/** `mechanics`: for each deployment, a tab that has its classes. */
type Detail = {
  readonly faults: readonly Fault[];
  readonly mechanics: ReadonlyMap<string, PeerId>;
  readonly nowMs: number;
};

type Parts = {
  readonly space: Space;
  readonly examiner: Examiner;
  readonly deployments: Deployments;
};

const STEP_TEXTS: Readonly<Record<Repair['step'], string>> = {
  assemble: 'restore the parts and bindings',
  restart: 'restart it',
  move: 'move it to another tab',
  replace: 'replace it by a new instance',
  fallback: 'replace it by its fallback class',
  'give-up': 'no remedy is left, so it needs a person',
};

/** Restores the architecture of each deployment. (After Jade: Bouchenak et al., 2005.) */
export function startRepair(kit: Kit, parts: Parts): void {
  const { space, examiner } = parts;
  const settings = kit.section<RepairSettings>('repair', SETTINGS);
  const detector = new Detector(kit, parts);
  kit.commandLoop<Detail, Command>({
    name: 'repair',
    scope: 'ring',
    domain: 'deployments',
    rank: 'repair',
    everyMs: 1_000,
    label: 'differences from the descriptions',
    goal: { max: 0 },
    report: types =>
      knows(space, v.parse(v.array(v.string()), types, { abortEarly: true })) || null,
    detect: context => detector.detect(context, settings()),
    analyse: situation => analyse(situation, settings()),
    actuator: {
      name: 'architecture',
      settleMs: 500,
      apply: (command, action) =>
        apply(v.parse(COMMAND, command, { abortEarly: true }), action, parts),
    },
  });
  const remove = kit.ring.handle(HANDLER, stored =>
    examiner.examine(v.parse(STORED, stored, { abortEarly: true }), settings().auditMs),
  );
  kit.onClose(remove);
}

function knows(space: Space, types: readonly string[]): boolean {
  return types.every(type => space.classOf(type));
}

class Detector {
  readonly #kit: Kit;
  readonly #parts: Parts;
  readonly #mechanics = new Map<string, PeerId>();
  #descriptions: readonly Stored[] = [];
  #observedUntil: AbortSignal | null = null;
  /** When the last check found no fault. */
  #soundMs = -Infinity;

  constructor(kit: Kit, parts: Parts) {
    this.#kit = kit;
    this.#parts = parts;
  }

  async detect(
    context: DetectContext,
    { checkMs, auditMs }: RepairSettings,
  ): Promise<Sample<Detail>> {
    const { ring } = this.#kit;
    if (this.#observedUntil?.aborted !== false) {
      ring.observe(DEPLOYMENTS_KEY, value => (this.#descriptions = descriptionsIn(value)), {
        signal: context.signal,
      });
      this.#observedUntil = context.signal;
    }
    const due = ring.environment.now() - this.#soundMs < checkMs ? [] : this.#descriptions;
    const faults = (
      await Promise.all(due.map(stored => this.#examine(stored, auditMs, context)))
    ).flat();
    if (due.length > 0 && faults.length === 0) this.#soundMs = ring.environment.now();
    return {
      value: faults.length,
      detail: { faults, mechanics: new Map(this.#mechanics), nowMs: sharedTime(ring).now() },
    };
  }

  /** The tab that runs the loop may lack the classes. Then another tab does the work. */
  async #examine(stored: Stored, auditMs: number, context: DetectContext): Promise<Fault[]> {
    const { space, examiner } = this.#parts;
    const known = this.#mechanics.get(stored.name);
    this.#mechanics.delete(stored.name);
    if (knows(space, typesOf(stored))) return examiner.examine(stored, auditMs);
    const mechanic = known ?? (await context.collect(typesOf(stored))).reports[0]?.tab;
    if (!mechanic) {
      const text = 'has classes that no open tab knows';
      return [faultOf(stored, { seat: '', kind: 'misplaced', text })];
    }
    const reply = await this.#kit.ring.request(mechanic, stored, {
      handler: HANDLER,
      timeoutMs: EXAMINE_MS,
    });
    this.#mechanics.set(stored.name, mechanic);
    return v.parse(v.array(FAULT), reply, { abortEarly: true });
  }
}

function analyse(
  { detail, memory }: Situation<Detail>,
  { forgetMs }: RepairSettings,
): Order<Command> | null {
  const climbs = v.parse(v.fallback(CLIMBS, []), memory, { abortEarly: true });
  const repair = nextRepair(detail.faults, climbs, { nowMs: detail.nowMs, forgetMs });
  if (!repair) return null;
  const { fault, step } = repair;
  const tab = detail.mechanics.get(fault.deployment);
  const why = `${fault.deployment}/${fault.seat} ${fault.text}: ${STEP_TEXTS[step]}`;
  return { command: { fault, step }, memory: repair.climbs, why, ...(tab && { tab }) };
}

async function apply(
  { fault, step }: Command,
  action: ActionContext,
  { space, deployments }: Parts,
): Promise<void> {
  const stored = await deployments.read(fault.deployment);
  if (!stored || step === 'give-up') return;
  if (step === 'assemble') return assemble(space, stored, byLibrary());
  const { instances } = await readArchitecture(space, stored, {});
  const instance = instances.find(
    ({ seat, ref }) => seat.name === fault.seat && ref.name === fault.object,
  );
  if (!instance) return; // It has been replaced already.
  const { seat, ref, view } = instance;
  if (step === 'restart' || step === 'move') {
    const host = step === 'move' ? (fault.freeHost as PeerId | null) : view.host;
    return host === null ? space.create(ref, byLibrary()) : space.move(ref, host);
  }
  const type = (step === 'fallback' && seat.part.fallback) || seat.part.type;
  const by = { type, name: `${seat.first.name}/${idOf(action.id).toString(36)}` };
  return assemble(space, stored, byLibrary(), { seat: seat.name, object: ref.name, by });
}
