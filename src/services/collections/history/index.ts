export { history, type History } from './history.ts';
export { RevertError } from './revert-error.ts';
export type {
  ChangeOf,
  HistoryChange,
  HistoryEntry,
  HistoryObserveOptions,
  HistoryOptions,
  HistoryPage,
  HistoryPageOptions,
  HistoryRow,
} from './types.ts';
