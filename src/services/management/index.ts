export type { Attribute, Attributes, Coverage, QueryResult } from './aggregation/query-result.ts';
export { ManagementError, type ManagementErrorCode } from './errors.ts';
export type {
  ActionContext,
  Change,
  CommandActuator,
  CommandLoop,
  Cost,
  DetectContext,
  Goal,
  GoalActuatorOptions,
  Mode,
  Order,
  Rank,
  Reports,
  Sample,
  SettingActuator,
  SettingLoop,
  Situation,
} from './loop/definition.ts';
export type { JournalEntry, LoopState, LoopStatus } from './loop/status.ts';
export type * from './built-in/public.ts';
export { Hotel, type HotelRemedy } from './hotel.ts';
export { manage } from './manage.ts';
export type * from './manager-types.ts';
export type { PolicyVersion } from './policy/policy.ts';
export { managerOf } from './registry.ts';
