import type { Library } from '../comparison.ts';
import { version } from '../versions.ts';

export const OFFLINE_QUESTIONS = ['queries read', 'saving an edit writes', 'a save is'] as const;

export const OFFLINE_LIBRARY: Readonly<Record<string, Library>> = {
  tabring: {
    title: 'tabring',
    isConfirming: false,
    promises: ['memory', 'an action to the outbox', 'flushed'],
  },
  tinybase: {
    title: `TinyBase ${version('tinybase')}`,
    isConfirming: false,
    promises: ['memory', 'the whole table', 'not flushed'],
  },
  rxdb: {
    title: `RxDB ${version('rxdb')}`,
    isConfirming: false,
    promises: ['IndexedDB, then a cache', 'the row', 'not flushed'],
  },
  dexie: {
    title: `Dexie ${version('dexie')}`,
    isConfirming: false,
    promises: ['IndexedDB, then a cache', 'the row', 'not flushed'],
  },
};
