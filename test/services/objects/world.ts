import { expect } from 'chai';
import type { Tabring } from '../../../src/index.ts';
import { objects, type Space, type SpaceOptions } from '../../../src/services/objects/index.ts';
import { World, type WorldOptions } from '../../support/world.ts';

export { codeOf, errorOf as failureOf } from '../../support/errors.ts';

/** Simulated tabs with a space each. */
export class Spaces extends World {
  /** What the spaces have reported to `onError`. A test must take out those that it expects. */
  readonly errors: unknown[] = [];
  /** Added to the wall clock of all tabs. */
  skippedMs = 0;
  readonly #clocks = new WeakMap<Tabring, () => number>();

  async open(options: SpaceOptions): Promise<Space> {
    return this.spaceOn(await this.join(), options);
  }

  spaceOn(ring: Tabring, options: SpaceOptions): Space {
    const { environment } = ring;
    const wallMs = this.#clocks.get(ring) ?? environment.wallMs.bind(environment);
    this.#clocks.set(ring, wallMs);
    environment.wallMs = () => wallMs() + this.skippedMs;
    return objects(ring, { onError: error => this.errors.push(error), ...options });
  }
}

type SpacesOf<T> = { readonly [I in keyof T]: Space };

/** Runs a test on one tab for each of the options. */
export async function inWorld<const T extends readonly SpaceOptions[]>(
  tabs: T,
  test: (spaces: SpacesOf<T>, world: Spaces) => Promise<unknown>,
  worldOptions: WorldOptions = {},
): Promise<void> {
  const world = new Spaces({ seed: 1, ...worldOptions });
  await world.sim.drive(async () => {
    const spaces: Space[] = [];
    for (const options of tabs) spaces.push(await world.open(options));
    await test(spaces as SpacesOf<T>, world);
  });
  expect(world.errors).to.deep.equal([]);
}

/** Like `inWorld`, but the test starts when any one tab may fail. */
export const replicated: typeof inWorld = (tabs, test, options) =>
  inWorld(tabs, (spaces, world) => world.sim.sleep(3_000).then(() => test(spaces, world)), options);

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
