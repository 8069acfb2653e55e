import { expect } from 'chai';
import {
  objects,
  refTo,
  RingObject,
  type ObjectClass,
  type Space,
  type SpaceOptions,
} from '../../../../src/services/objects/index.ts';
import { sample } from '../../../support/scale.ts';
import { codeOf, scenario, type Scenario } from './world.ts';

/* Goal: old code never runs a state that it does not know, and no upgrade loses a call. */

type State = { count: number; migrations: number[] };

class Version1 extends RingObject<State> {
  static type = 'versioned';
  static create = (): State => ({ count: 0, migrations: [] });

  /** Tells which version ran the call. */
  add(): { count: number; version: number } {
    const { version = 1 } = this.constructor as ObjectClass;
    return { count: ++this.state.count, version };
  }
}

const migration =
  (from: number) =>
  (old: State): State => ({ ...old, migrations: [...old.migrations, from] });

class Version2 extends Version1 {
  static version = 2;
  static migrate = { 1: migration(1) };
}

/** Version 2 can run its objects; version 1 cannot. */
class Version3 extends Version1 {
  static version = 3;
  static migrate = { 1: migration(1), 2: migration(2) };
  static compatibleFrom = 2;
}

const CLASSES = { 1: Version1, 2: Version2, 3: Version3 };
type Version = keyof typeof CLASSES;

const ORDERS: readonly (readonly Version[])[] = [
  [3, 2, 1],
  [1, 2, 3],
  [1, 3, 2],
  [2, 1, 3],
  [2, 3, 1],
  [3, 1, 2],
];

/** A guest holds no replicas, so any number of them can close. */
async function open(world: Scenario, version: Version, options: SpaceOptions = {}): Promise<Space> {
  return objects(await world.join({ role: 'guest' }), { classes: [CLASSES[version]], ...options });
}

describe('tabs of three versions', () => {
  for (const order of sample(ORDERS)) {
    it(`serve while a version is open that can run the object, closed in the order ${order.join(', ')}`, () =>
      scenario(async world => {
        const keeper = objects(await world.join(), { classes: [Version1], host: false });
        const ref = refTo(Version1, 'main');
        const tabs = new Map<Version, Space>();
        let count = 0;
        for (const version of [1, 2, 3] as const) {
          tabs.set(version, await open(world, version));
          for (const space of [...tabs.values()].toReversed()) {
            expect(await space.get(ref).add()).to.deep.equal({ count: ++count, version });
          }
        }
        for (const version of order) {
          world.sim.close(tabs.get(version)!.ring);
          tabs.delete(version);
          for (const space of [keeper, ...tabs.values()]) {
            if (tabs.has(2) || tabs.has(3)) {
              const reply = await space.get(ref).add();
              expect(reply.count).to.equal(++count);
              expect(reply.version).to.equal(tabs.has(3) ? 3 : 2);
            } else {
              expect(await codeOf(space.with(ref, { timeoutMs: 8_000 }).add())).to.equal('no-host');
            }
          }
        }
        const late = await open(world, 3);
        await late.get(ref).add();
        const { state } = await late.inspect(ref);
        expect(state).to.deep.equal({ count: count + 1, migrations: [1, 2] });
      }));
  }
});

describe('a migration that throws', () => {
  class Broken extends Version1 {
    static version = 2;
    static migrate = {
      1(old: State): State {
        old.count = -1;
        throw new Error('a bug in the migration');
      },
    };
  }

  it('changes nothing, and the old host serves both versions until the migration is repaired', () =>
    scenario(async world => {
      const old = objects(await world.join(), { classes: [Version1] });
      const errors: unknown[] = [];
      const next = await open(world, 2, { classes: [Broken], onError: each => errors.push(each) });
      const ref = refTo(Version1, 'main');
      await old.get(ref).add();
      const { epoch } = await old.inspect(ref);

      expect(await next.get(ref).add()).to.deep.equal({ count: 2, version: 1 });
      expect(await next.get(ref).add()).to.deep.equal({ count: 3, version: 1 });
      expect(await old.inspect(ref)).to.include({ host: old.ring.id, epoch, version: 1 });
      expect(errors).to.have.length(1);
      expect(errors[0]).to.include({ code: 'migration-failed' });
      expect(String(errors[0])).to.include('a bug in the migration');

      next.register(Version2);
      expect(await next.get(ref).add()).to.deep.equal({ count: 4, version: 2 });
    }));

  it('in the host itself leaves the object to a tab of the old version', () =>
    scenario(async world => {
      const old = objects(await world.join(), { classes: [Version1] });
      const host = await open(world, 1, { onError: () => {} });
      const ref = refTo(Version1, 'main');
      await host.get(ref).add();
      host.register(Broken);
      expect(await old.get(ref).add()).to.deep.equal({ count: 2, version: 1 });
      expect(await host.get(ref).add()).to.deep.equal({ count: 3, version: 1 });
    }));
});
