import { expect } from 'chai';
import type { MailRequest } from '../../../src/core/messaging/mail-message.ts';
import type { JoinOptions, Tabring } from '../../../src/index.ts';
import { sharedTime } from '../../../src/kit/time/index.ts';
import type { SimulatedJoinOptions } from '../../../src/simulation/world/simulation.ts';
import { expectCode } from '../../support/errors.ts';
import { isLong } from '../../support/scale.ts';
import { EPOCH_MS } from '../../support/storm.ts';
import { NETWORK, World, type WorldOptions } from '../../support/world.ts';

const [MINUTE_MS, DAY_MS] = [60_000, 86_400_000];
const YEAR_MS = 365 * DAY_MS;

class Clocks extends World {
  /** Opens a tab whose clock is this far ahead. */
  open(
    clockOffsetMs: number,
    options: Partial<JoinOptions> = {},
    tab: SimulatedJoinOptions = {},
  ): Promise<Tabring> {
    return this.sim.join({ ...this.joinOptions, ...options }, { clockOffsetMs, ...tab });
  }

  /** How far the tab's shared time is ahead of the right one, in whole seconds. */
  errorNow(ring: Tabring): number {
    return Math.round((sharedTime(ring).now() - EPOCH_MS - this.sim.nowMs) / 1_000) * 1_000 + 0;
  }

  async errors(...rings: Tabring[]): Promise<number[]> {
    await Promise.all(rings.map(ring => sharedTime(ring).ready()));
    return rings.map(ring => this.errorNow(ring));
  }
}

function inWorld(test: (world: Clocks) => Promise<void>, options: WorldOptions = {}) {
  const world = new Clocks({ epochMs: EPOCH_MS, network: NETWORK, ...options });
  return world.sim.drive(() => test(world), { withinMs: 3_600_000 });
}

/** Changes or drops all requests on their way. */
function withRequests(change: (request: MailRequest) => MailRequest | null): WorldOptions {
  return {
    tamper(_host, _to, message) {
      if (message.type !== 'route.forward' || message.payload.type !== 'mail.request') {
        return message;
      }
      const payload = change(message.payload);
      return payload && { ...message, payload };
    },
  };
}

describe('the shared time', () => {
  it('is exactly the wall clock while all clocks are right', () =>
    inWorld(async world => {
      const rings = await world.joinAll(3);
      await world.errors(...rings);
      for (const ring of rings) expect(sharedTime(ring).now()).to.equal(ring.environment.wallMs());
    }));

  for (const offsetMs of [10 * MINUTE_MS, -2 * DAY_MS, 5 * YEAR_MS]) {
    it(`is right directly after each join, beside a clock that is off by ${offsetMs} ms`, () =>
      inWorld(
        async world => {
          const first = await world.open(offsetMs);
          expect(await world.errors(first)).to.deep.equal([offsetMs]);
          const second = await world.open(0);
          const third = await world.open(0);
          expect(await world.errors(third)).to.deep.equal([0]);
          expect(await world.errors(await world.open(-offsetMs))).to.deep.equal([0]);
          expect(await world.errors(first, second)).to.deep.equal([0, 0]);
          expect(await world.errors(await world.sim.reload(first))).to.deep.equal([0]);
        },
        { hasCodec: true },
      ));
  }

  it('gives a browser one vote, and a guest none', () =>
    inWorld(async world => {
      const rings = [await world.open(0), await world.open(0)];
      for (let i = 0; i < 3; i++) {
        rings.push(await world.open(DAY_MS, {}, { browser: 'many tabs' }));
        rings.push(await world.open(DAY_MS, { role: 'guest' }));
      }
      expect(await world.errors(...rings)).to.deep.equal(rings.map(() => 0));
    }));

  for (const offsetMs of [YEAR_MS, -YEAR_MS]) {
    it(`gives a tie to an always-on peer, and else to the oldest member (${offsetMs} ms)`, () =>
      inWorld(async world => {
        const old = await world.open(0, {}, { browser: 'z' });
        await world.sim.sleep(3_000);
        const young = await world.open(offsetMs, {}, { browser: 'a' });
        expect(await world.errors(old, young)).to.deep.equal([0, 0]);
        expect(sharedTime(old).isConfirmed).to.equal(false);
        world.sim.setClockOffset(young, 2 * offsetMs);
        expect(await world.errors(old, young)).to.deep.equal([0, 0]);
        young.setRole('always-on');
        await world.sim.sleep(3 * MINUTE_MS);
        expect(await world.errors(old, young)).to.deep.equal([2 * offsetMs, 2 * offsetMs]);
      }));
  }

  it('waits for further browsers before it takes a tie right after a join', () =>
    inWorld(async world => {
      await world.open(2 * DAY_MS);
      await world.sim.sleep(3_000);
      const errors = world.errors(await world.open(0));
      await world.sim.sleep(1_000);
      await world.open(0);
      expect(await errors).to.deep.equal([0]);
    }));

  it('never follows a clock that is set while the page runs', () =>
    inWorld(async world => {
      const rings = await world.joinAll(3);
      await world.errors(...rings);
      for (const offsetMs of [2 * DAY_MS, -YEAR_MS, 0]) {
        world.sim.setClockOffset(rings[0], offsetMs);
        expect(world.errorNow(rings[0])).to.equal(0);
        expect(sharedTime(rings[0]).cutoff(DAY_MS)).to.be.below(EPOCH_MS);
        expect(await world.errors(...rings)).to.deep.equal([0, 0, 0]);
      }
    }));

  it('keeps the votes of unreachable browsers when the oldest sets its clock', () =>
    inWorld(async world => {
      const [a, b, c] = await world.joinAll(3);
      await world.sim.sleep(500);
      await world.errors(a, b, c);
      await world.sim.sleep(500);
      world.cut(c);
      world.sim.setClockOffset(a, YEAR_MS);
      expect(await world.errors(a)).to.deep.equal([0]);
    }));

  it('catches up after a sleep that the monotonic clock has missed, and reports the step', () =>
    inWorld(async world => {
      const rings = await world.joinAll(3);
      await world.errors(...rings);
      let steps = 0;
      sharedTime(rings[0]).on('step', () => steps++);
      world.sim.freeze(rings[0], 2_000);
      for (const ring of rings) world.sim.setClockOffset(ring, DAY_MS);
      await world.sim.sleep(2_001);
      expect(await world.errors(...rings)).to.deep.equal([DAY_MS, DAY_MS, DAY_MS]);
      expect(steps).to.equal(1);
    }));

  it('outlasts a short outage, and is the own clock after a long one', () =>
    inWorld(async world => {
      const rings = [await world.open(0), await world.open(0), await world.open(DAY_MS)];
      const cut = rings[2]!;
      await world.errors(...rings);
      world.cut(cut);
      await world.sim.sleep(45_000);
      expect(await world.errors(cut)).to.deep.equal([0]);
      await world.sim.sleep(3 * MINUTE_MS);
      expect(await world.errors(cut)).to.deep.equal([DAY_MS]);
      expect(sharedTime(cut).isConfirmed).to.equal(false);
      world.sim.heal();
      await world.until(() => world.errorNow(cut) === 0, 2 * MINUTE_MS);
    }));

  it('waits a bounded time for a browser that does not answer, and not for one of several', () =>
    inWorld(
      async world => {
        const { sim } = world;
        const [a] = await world.joinAll(2);
        await sim.sleep(500);
        let startMs = sim.nowMs;
        expect(await world.errors(a)).to.deep.equal([0]);
        expect(sim.nowMs - startMs).to.be.within(5_000, 15_100);
        const c = await world.open(0);
        startMs = sim.nowMs;
        await world.errors(a, c);
        expect(sim.nowMs - startMs).to.be.below(1_000);
      },
      withRequests(request => (request.to === 'peer-0002' ? null : request)),
    ));

  it('does not wait for tabs of earlier releases, which have no such handler', () =>
    inWorld(
      async world => {
        const { sim } = world;
        await world.joinAll(2);
        const ring = await world.open(DAY_MS);
        const startMs = sim.nowMs;
        expect(await world.errors(ring)).to.deep.equal([DAY_MS]);
        expect(sim.nowMs - startMs).to.be.within(1, 500);
        expect(sharedTime(ring).isConfirmed).to.equal(false);
      },
      withRequests(request => ({ ...request, handler: 'unknown/1' })),
    ));

  it('is hidden from interceptors', () =>
    inWorld(async world => {
      const rings = [await world.open(0), await world.open(0), await world.open(DAY_MS)];
      for (const ring of rings) ring.intercept({ request: () => Promise.reject(new Error('no')) });
      expect(await world.errors(...rings)).to.deep.equal([0, 0, 0]);
    }));

  it('is right in a large ring of mostly guests, at a bounded cost for each tab', () =>
    inWorld(async world => {
      const rings: Tabring[] = [];
      for (let i = 0; i < (isLong ? 200 : 24); i++) {
        const isGuest = i % 3 > 0;
        const offsetMs = isGuest || i === 3 ? YEAR_MS : i === 9 ? -DAY_MS : 0;
        rings.push(await world.open(offsetMs, isGuest ? { role: 'guest' } : {}));
      }
      await world.sim.sleep(2_000);
      const asked = new Map<string, number>();
      world.sim.onEvent.push((_, event) => {
        if (event.type !== 'message.request') return;
        asked.set(event.from, (asked.get(event.from) ?? 0) + 1);
      });
      expect(await world.errors(...rings)).to.deep.equal(rings.map(() => 0));
      await world.sim.sleep(1_000);
      expect(Math.max(...asked.values())).to.be.within(4, 16);
    }));

  it('refuses bad arguments', () =>
    inWorld(async world => {
      const time = sharedTime(await world.open(0));
      await expectCode(() => sharedTime({} as Tabring), 'invalid-argument');
      await expectCode(() => time.cutoff(NaN), 'invalid-argument');
      await expectCode(() => time.on('step', null!), 'invalid-argument');
    }));
});

describe('the cutoff for deleting by age', () => {
  it('follows the shared time while two browsers agree', () =>
    inWorld(async world => {
      const [a, b] = await world.joinAll(2);
      await world.sim.sleep(500);
      await world.errors(a);
      expect(sharedTime(a).cutoff(DAY_MS)).to.equal(sharedTime(a).now() - DAY_MS);
      const stampMs = sharedTime(a).now();
      world.sim.setClockOffset(a, 2 * DAY_MS);
      expect(await world.errors(a), 'the older browser wins the tie').to.deep.equal([2 * DAY_MS]);
      expect(sharedTime(a).cutoff(DAY_MS)).to.be.below(stampMs);
      world.sim.setClockOffset(b, 2 * DAY_MS);
      await world.until(() => sharedTime(a).cutoff(DAY_MS) > stampMs, 3 * MINUTE_MS);
    }));

  it('needs that much running time of a browser alone, added up across reloads', () =>
    inWorld(async world => {
      let ring = await world.open(0);
      const stampMs = sharedTime(ring).now();
      for (let visit = 1; visit <= 3; visit++) {
        await world.sim.sleep(MINUTE_MS + 100);
        world.sim.setClockOffset(ring, visit * YEAR_MS);
        ring = await world.sim.reload(ring);
        await sharedTime(ring).ready();
        expect(stampMs <= sharedTime(ring).cutoff(3 * MINUTE_MS)).to.equal(visit === 3);
      }
    }));

  it('counts anew after it meets a browser that is behind', () =>
    inWorld(async world => {
      const ahead = await world.open(YEAR_MS);
      sharedTime(ahead);
      await world.sim.sleep(2 * MINUTE_MS);
      const stampMs = EPOCH_MS + world.sim.nowMs;
      await world.open(0);
      await world.sim.sleep(1_000);
      expect(sharedTime(ahead).cutoff(MINUTE_MS)).to.be.below(stampMs);
      await world.sim.sleep(MINUTE_MS);
      expect(sharedTime(ahead).cutoff(MINUTE_MS)).to.be.above(stampMs);
    }));
});
