import { expect } from 'chai';
import type { Tabring } from '../../../src/index.ts';
import { objects, type Space, type SpaceOptions } from '../../../src/services/objects/index.ts';
import { Simulation } from '../../../src/simulation/index.ts';

export const JOIN = { network: 'objects', role: 'member' } as const;

/** Simulated tabs with a space each. */
export class World {
  readonly sim: Simulation;
  /** What the spaces have reported to `onError`. A test must take out those that it expects. */
  readonly errors: unknown[] = [];
  /** Added to the wall clock of all tabs. */
  skippedMs = 0;

  constructor(sim: Simulation) {
    this.sim = sim;
  }

  async open(options: SpaceOptions): Promise<Space> {
    return this.spaceOn(await this.sim.join(JOIN), options);
  }

  spaceOn(ring: Tabring, options: SpaceOptions): Space {
    const { environment } = ring;
    environment.wallMs = () => Math.floor(environment.now()) + this.skippedMs;
    return objects(ring, { onError: error => this.errors.push(error), ...options });
  }

  /** Waits until the condition holds. Fails after `withinMs` of virtual time. */
  async until(isMet: () => unknown, withinMs = 20_000): Promise<void> {
    for (const endMs = this.sim.nowMs + withinMs; !(await isMet()); await this.sim.sleep(100)) {
      if (this.sim.nowMs > endMs) throw new Error(`not within ${withinMs} ms: ${String(isMet)}`);
    }
  }
}

/** A test on one tab for each of the options. With `isReplicated`, it starts when any one tab may fail. */
export function inWorld<const T extends readonly SpaceOptions[]>(
  tabs: T,
  test: (spaces: { readonly [I in keyof T]: Space }, world: World) => Promise<unknown>,
  { isReplicated = false, seed = 1 } = {},
): () => Promise<void> {
  return async () => {
    const world = new World(new Simulation({ seed, slotCount: 4, hasCodec: false }));
    await world.sim.drive(async () => {
      const spaces: Space[] = [];
      for (const options of tabs) spaces.push(await world.open(options));
      if (isReplicated) await world.sim.sleep(3_000);
      await test(spaces as { readonly [I in keyof T]: Space }, world);
    });
    expect(world.errors).to.deep.equal([]);
  };
}

export const REPLICATED = { isReplicated: true } as const;

/** The error that the promise rejects with. */
export async function failureOf(promise: Promise<unknown>): Promise<Error & { code?: unknown }> {
  const [result] = await Promise.allSettled([promise]);
  if (result.status === 'rejected') return result.reason as Error;
  throw new Error(`expected a rejection, got ${JSON.stringify(result.value)}`);
}

export async function codeOf(promise: Promise<unknown>): Promise<unknown> {
  return (await failureOf(promise)).code;
}

/** Counts the commits of a ring from now on. */
export function countCommits({ ring }: Space): { count: number } {
  const counter = { count: 0 };
  const commit = ring.commit.bind(ring);
  ring.commit = (work, options) => {
    counter.count += 1;
    return commit(work, options);
  };
  return counter;
}
