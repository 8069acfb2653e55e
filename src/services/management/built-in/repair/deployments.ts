import * as v from 'valibot';
import { asService, reportOutsideWrite } from '../../../../kit/transactions.ts';
import type { Tabring, Value } from '../../../../index.ts';
import { sharedDeadline, withTimeout } from '../../../../kit/waiting.ts';
import { trackWrite } from '../../../../kit/writes.ts';
import {
  ObjectsError,
  refTo,
  type AnyObject,
  type Ref,
  type Space,
  type WaitOptions,
} from '../../../objects/index.ts';
import { checkOpen, checks, invalid, ManagementError } from '../../errors.ts';
import { assemble, Assembly } from './assembly.ts';
import {
  checkDescription,
  refuse,
  seatsOf,
  STORED,
  type DeploymentDescription,
  type Stored,
} from './description.ts';
import { isPrescribed, type Examiner } from './examine.ts';
import type { Fault } from './ladder.ts';

/** The key of the list of all descriptions. */
export const DEPLOYMENTS_KEY = 'tabring/management/deployments';

const DEPLOYMENT_COUNT_MAX = 8;

/** A deployed architecture. */
export interface Deployment {
  readonly name: string;
  /** The present instance of a part. A replacement changes it; ports follow by themselves. */
  part<T = AnyObject>(name: string, index?: number, options?: WaitOptions): Promise<Ref<T>>;
  /** The differences from the description, in words. Empty if there are none. */
  faults(options?: WaitOptions): Promise<string[]>;
  /** Ends the repair of this deployment. Its objects and bindings stay. */
  remove(options?: WaitOptions): Promise<void>;
}

/** The valid descriptions in the value of the key. Others are of a later release, and are kept as they are. */
export function descriptionsIn(value: Value | undefined): Stored[] {
  return listIn(value).flatMap(item => {
    const parsed = v.safeParse(STORED, item, { abortEarly: true });
    return parsed.success ? [parsed.output] : [];
  });
}

function listIn(value: Value | undefined): readonly Value[] {
  return Array.isArray(value) ? value : [];
}

function without(value: Value | undefined, name: string): Value[] {
  return listIn(value).filter(item => !v.is(v.object({ name: v.literal(name) }), item));
}

/** Stores descriptions, and assembles them for the first time. */
export class Deployments {
  readonly #ring: Tabring;
  readonly #space: Space;
  readonly #examiner: Examiner;
  readonly #closing: AbortSignal;

  constructor(space: Space, examiner: Examiner, closing: AbortSignal) {
    this.#closing = closing;
    this.#ring = space.ring;
    this.#space = space;
    this.#examiner = examiner;
    space.register(Assembly, { host: true });
  }

  async deploy(description: DeploymentDescription, given: WaitOptions = {}): Promise<Deployment> {
    reportOutsideWrite('deploy');
    return trackWrite(this.#ring, async () => {
      checkOpen(this.#closing);
      const options = sharedDeadline(this.#ring.environment, checks.wait(given));
      const stored = checkDescription(description);
      for (const part of Object.values(description.parts)) {
        for (const Class of [part.class, part.fallback]) {
          if (Class && !this.#space.classOf(Class.type)) this.#space.register(Class);
        }
      }
      await this.#store(stored, options);
      try {
        await assemble(this.#space, stored, options);
      } catch (error) {
        // Another tab has listed the same parts first, so a second look finds nothing to do.
        if (!(error instanceof ObjectsError && error.code === 'invalid-argument')) throw error;
        await assemble(this.#space, stored, options);
      }
      return this.#handleOf(stored);
    });
  }

  async read(name: string): Promise<Stored | undefined> {
    const value = await this.#ring.get(DEPLOYMENTS_KEY);
    return descriptionsIn(value).find(stored => stored.name === name);
  }

  /** Whether a description says where this object must run. */
  async prescribes({ name }: Ref): Promise<boolean> {
    const [deployment = '', partName = '', index] = name.split('/');
    const part = index === undefined ? undefined : (await this.read(deployment))?.parts[partName];
    return part?.where !== undefined && isPrescribed(part);
  }

  #store(stored: Stored, options: WaitOptions): Promise<void> {
    return asService(this.#ring).transaction(async tx => {
      const value = await tx.get(DEPLOYMENTS_KEY);
      const old = descriptionsIn(value).find(({ name }) => name === stored.name);
      const parsed = v.parse(STORED, stored, { abortEarly: true });
      if (JSON.stringify(old) === JSON.stringify(parsed)) return;

      for (const [name, { type, isReplaceable }] of Object.entries(stored.parts)) {
        const oldType = old && Object.hasOwn(old.parts, name) ? old.parts[name]?.type : type;
        if (oldType !== type && !isReplaceable) {
          refuse(
            `parts.${name}.class`,
            `only a part that isReplaceable can change from ${oldType} to ${type}`,
          );
        }
      }
      const others = without(value, stored.name);
      if (others.length >= DEPLOYMENT_COUNT_MAX) {
        throw new ManagementError(
          'limit',
          `a ring can have at most ${DEPLOYMENT_COUNT_MAX} deployments`,
        );
      }
      tx.put(DEPLOYMENTS_KEY, [...others, stored]);
    }, options);
  }

  #handleOf(stored: Stored): Deployment {
    const { name } = stored;
    return {
      name,
      part: async <T>(partName: string, index = 0, options: WaitOptions = {}) => {
        const seat = seatsOf(stored).find(one => one.partName === partName && one.index === index);
        if (!seat) {
          throw invalid(`${name} has no instance ${index} of a part ${partName}`);
        }
        const { parts } = await this.#space.inspect(refTo(Assembly, name), options);
        return (parts[seat.name] ?? seat.first) as Ref<T>;
      },
      faults: async (options = {}) => {
        const examine = async (): Promise<Fault[]> =>
          this.#examiner.examine((await this.read(name)) ?? stored, 0);
        const { environment } = this.#ring;
        checks.wait(options);
        const faults = await withTimeout(environment, options, ManagementError, examine);
        return faults.map(({ seat, text }) => `${seat} ${text}`);
      },
      remove: options =>
        asService(this.#ring).transaction(
          async tx => tx.put(DEPLOYMENTS_KEY, without(await tx.get(DEPLOYMENTS_KEY), name)),
          options,
        ),
    };
  }
}
