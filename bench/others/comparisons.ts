import type { Comparison } from './comparison.ts';
import { FEATURE_LIBRARY, FEATURE_QUESTIONS } from './features/libraries.ts';
import { FEATURE_MEASURES, measureFeatures } from './features/measure.ts';
import { LIBRARY, QUESTIONS } from './libraries.ts';
import { MEASURES, measureRound } from './measure.ts';
import { OFFLINE_LIBRARY, OFFLINE_QUESTIONS } from './offline/libraries.ts';
import { measureOffline, OFFLINE_MEASURES } from './offline/measure.ts';
import { TABLE_LIBRARY, TABLE_QUESTIONS } from './tables/libraries.ts';
import { measureTables, TABLE_MEASURES } from './tables/measure.ts';

/** Keys and values. */
export const RECORDS: Comparison = {
  marker: 'others',
  pages: 'pages',
  libraries: LIBRARY,
  questions: QUESTIONS,
  measures: MEASURES,
  measureRound,
};

/** Tables of rows, with indexes and live queries. */
export const TABLES: Comparison = {
  marker: 'tables',
  pages: 'tables/pages',
  libraries: TABLE_LIBRARY,
  questions: TABLE_QUESTIONS,
  measures: TABLE_MEASURES,
  measureRound: measureTables,
};

/** A list that one tab keeps on its disk. */
export const OFFLINE: Comparison = {
  marker: 'offline-others',
  pages: 'offline/pages',
  libraries: OFFLINE_LIBRARY,
  questions: OFFLINE_QUESTIONS,
  measures: OFFLINE_MEASURES,
  measureRound: measureOffline,
};

/** The calls of collections, attachments, the history, views and elements, with few rows and with many. */
export const FEATURES: Comparison = {
  marker: 'features',
  pages: 'features/pages',
  libraries: FEATURE_LIBRARY,
  questions: FEATURE_QUESTIONS,
  measures: FEATURE_MEASURES,
  measureRound: measureFeatures,
};
