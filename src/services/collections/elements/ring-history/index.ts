export { historyTexts } from '../../../../elements/texts/history.ts';
export type { ReactHistoryElements } from './react.ts';
export { RingHistory, type DescribeEntry } from './ring-history.ts';
