import {
  Hotel,
  type HotelRemedy,
  type JournalEntry,
  type ManageOptions,
  type Manager,
} from '../../../src/services/management/index.ts';
import { withTabs } from './tabs.ts';

const DURATION_MS = 420_000;

/** What the outer loop did: the guest, or the loop `workers`. */
export interface OuterSteps {
  /** Its steps before its first suspension; null if it was never suspended. */
  readonly stepsToSuspension: number | null;
  readonly stepCount: number;
}

export interface HotelRun extends OuterSteps {
  /** The highest settings, and the guest's temperature at the end. */
  readonly fireMax: number;
  readonly coolingMax: number;
  readonly atGuest: number;
}

/** The three variants of a pair of loops that work against each other. */
export interface Variants<Run> {
  readonly withoutRules: Run;
  readonly withRules: Run;
  /** The outer loop sets the inner loop's goal. */
  readonly byGoal: Run;
}

export function rules(hasRules: boolean): ManageOptions {
  return { unsafeWithoutRules: hasRules ? [] : ['ownership', 'watchdog'] };
}

/** Returns a function that sums up the loop's decisions so far. */
export function followSteps(managers: readonly Manager[], loop: string): () => OuterSteps {
  const kinds: JournalEntry['kind'][] = [];
  for (const manager of managers) {
    manager.onDecision(entry => entry.loop === loop && kinds.push(entry.kind));
  }
  return () => ({
    stepsToSuspension: kinds.includes('suspension') ? kinds.indexOf('suspension') : null,
    stepCount: kinds.filter(kind => kind === 'action').length,
  });
}

function run(remedy: HotelRemedy, hasRules: boolean): Promise<HotelRun> {
  return withTabs({ count: 1, manage: () => rules(hasRules) }, async ({ simulation, managers }) => {
    const hotel = new Hotel(managers[0], remedy);
    const steps = followSteps(managers, 'guest');
    let [fireMax, coolingMax] = [0, 0];
    for (let atMs = 0; atMs < DURATION_MS; atMs += 1_000) {
      await simulation.sleep(1_000);
      fireMax = Math.max(fireMax, hotel.fire);
      coolingMax = Math.max(coolingMax, hotel.cooling);
    }
    return { ...steps(), fireMax, coolingMax, atGuest: hotel.atGuest };
  });
}

/** Seven simulated minutes of the hotel in each variant. The limits are 10 for the fire and 20 for the cooling. */
export async function measureHotel(): Promise<Variants<HotelRun>> {
  return {
    withoutRules: await run('fire', false),
    withRules: await run('fire', true),
    byGoal: await run('thermostat', true),
  };
}
