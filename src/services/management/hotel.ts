import type { LoopRegistry } from './loop/definition.ts';

const UNCOOLED = 22;

/** What the guest does when it is too cold. */
export type HotelRemedy = 'fire' | 'thermostat';

/**
 * A model for trying out the convergence rules: a hotel lobby with the loops `thermostat` and `guest`. The thermostat
 * hangs next to the fireplace, so a log warms it twice as much as it warms the guest. It answers each log with cooling
 * that leaves the guest colder than before.
 */
export class Hotel {
  readonly fireMax: number = 10;
  readonly coolingMax: number = 20;
  /** The guest is content in this band, in °C. */
  readonly comfort: { readonly min: number; readonly max: number } = { min: 22, max: 24 };
  fire = 0;
  cooling = 0;

  constructor(manager: LoopRegistry, remedy: HotelRemedy) {
    manager.loop({
      name: 'thermostat',
      scope: 'tab',
      domain: 'temperature',
      everyMs: 1_000,
      goal: { min: 19.5, max: 20.5 },
      detect: () => this.atThermostat,
      analyse: ({ value, goal: { min = 0, max = 0 } }) => ({
        change: Math.round(value - (min + max) / 2),
        why: `it measures ${value} °C`,
      }),
      actuator: {
        name: 'cooling',
        min: 0,
        max: this.coolingMax,
        settleMs: 1_000,
        get: () => this.cooling,
        set: cooling => (this.cooling = cooling),
      },
    });
    const pace = { stepMax: 1, settleMs: 2_000 };
    const fire = { get: () => this.fire, set: (logs: number) => (this.fire = logs) };
    manager.loop({
      name: 'guest',
      scope: 'tab',
      domain: 'temperature',
      everyMs: 10_000,
      goal: this.comfort,
      detect: () => this.atGuest,
      analyse: ({ value, side }) => ({
        change: side === 'below' ? 1 : -1,
        why: `the guest feels ${value} °C`,
      }),
      actuator:
        remedy === 'fire'
          ? { name: 'fire', min: 0, max: this.fireMax, ...pace, ...fire }
          : manager.goalOf('thermostat', { min: 16, max: 26, ...pace }),
    });
  }

  get atThermostat(): number {
    return UNCOOLED + 2 * this.fire - this.cooling;
  }

  get atGuest(): number {
    return UNCOOLED + this.fire - this.cooling;
  }
}
