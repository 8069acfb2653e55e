import { measureAggregation } from './aggregation.ts';
import { measureHotel } from './hotel.ts';
import { measureWorkers } from './workers.ts';

export interface FrameworkRow {
  readonly line: string;
  readonly off: string;
  readonly on: string;
  readonly target: string;
  readonly isMet: boolean;
}

const FIGHT_TARGET = 'off: both limits; on: suspended within 5 steps; by goal: converges';

async function aggregationRow(tabCount: number): Promise<FrameworkRow> {
  const { isExact, messagesWithOne, messagesWithAll } = await measureAggregation(tabCount);
  return {
    line: `Aggregation, ${tabCount.toLocaleString('en')} tabs: messages for each tab and period`,
    off: `1 query: ${messagesWithOne.toFixed(2)}`,
    on: `32 queries: ${messagesWithAll.toFixed(2)}, ${isExact ? 'all exact' : 'not exact'}`,
    target: 'exact; 32 queries cost the messages of one',
    isMet: isExact && messagesWithAll <= 1.01 * messagesWithOne,
  };
}

async function hotelRow(): Promise<FrameworkRow> {
  const { withoutRules: off, withRules: on, byGoal } = await measureHotel();
  return {
    line: 'The hotel, without and with rules 3 and 6',
    off: `fire ${off.fireMax} of 10, cooling ${off.coolingMax} of 20, guest at ${off.atGuest} °C`,
    on: `suspended after ${on.stepsToSuspension} steps; by goal: ${byGoal.atGuest} °C in ${byGoal.stepCount} steps`,
    target: FIGHT_TARGET,
    isMet:
      off.fireMax === 10 &&
      off.coolingMax === 20 &&
      (on.stepsToSuspension ?? Infinity) <= 5 &&
      byGoal.atGuest >= 22,
  };
}

async function workersRow(): Promise<FrameworkRow> {
  const { withoutRules: off, withRules: on, byGoal } = await measureWorkers();
  return {
    line: 'Workers against overload, without and with rules 3 and 6',
    off: `${off.workersMax} of 8 workers, background share ${off.shareMin}, backlog ${off.backlog}`,
    on: `suspended after ${on.stepsToSuspension} steps; by goal: backlog ${byGoal.backlog}`,
    target: FIGHT_TARGET,
    isMet:
      off.workersMax === 8 &&
      off.shareMin === 0.125 &&
      (on.stepsToSuspension ?? Infinity) <= 5 &&
      byGoal.backlog <= 10,
  };
}

/** The rows of the table of management that concern the runtime. */
export async function frameworkRows(tabCount = 1_000): Promise<FrameworkRow[]> {
  return [await aggregationRow(tabCount), await hotelRow(), await workersRow()];
}
