import type { Library } from '../comparison.ts';
import { serveTabring } from '../libraries.ts';
import { version } from '../versions.ts';

export const TABLE_QUESTIONS = [
  'a write is done when',
  'another tab reads',
  'two writes at once',
  'what is written is kept',
  'a field other than the key can be unique',
  'an index can be behind its rows',
] as const;

export const TABLE_LIBRARY: Readonly<Record<string, Library>> = {
  tabring: {
    title: 'tabring',
    serve: serveTabring,
    isConfirming: true,
    promises: [
      'a majority of its replicas has it on disk',
      'the last value of each row: linearizable',
      'one after the other; transactions of several rows',
      'on disk, once in each of up to 4 browsers',
      'yes, among all tabs',
      'no',
    ],
  },
  tinybase: {
    title: `TinyBase ${version('tinybase')}`,
    isConfirming: false,
    promises: [
      'this tab has it; nothing is confirmed',
      'what has reached it so far',
      'merged cell by cell; no conflict is reported',
      'in memory, in all tabs (no persister is used)',
      'no',
      'no: each tab has indexes of what has reached it',
    ],
  },
  rxdb: {
    title: `RxDB ${version('rxdb')}, Dexie storage`,
    isConfirming: true,
    promises: [
      'the IndexedDB that all tabs of the browser share has it',
      'that database, or a cached row until a change arrives',
      'the later one is refused, or retried on the newer row; no transactions of several rows',
      'on disk, once for all tabs of the browser',
      'no',
      'no',
    ],
  },
  dexie: {
    title: `Dexie ${version('dexie')}`,
    isConfirming: true,
    promises: [
      'the IndexedDB that all tabs of the browser share has it',
      'that database',
      'one after the other; transactions of several rows',
      'on disk, once for all tabs of the browser',
      'yes, within one browser',
      'no',
    ],
  },
};
