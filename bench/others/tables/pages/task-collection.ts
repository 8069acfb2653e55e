import * as v from 'valibot';
import { collection } from '../../../../src/services/collections/index.ts';
import type { Tabring } from '../../../../src/index.ts';

/** The tasks as a collection of tabring, with two indexes and a search. */
export const taskCollection = (ring: Tabring, name = 'tasks') =>
  collection(ring, name, {
    row: v.object({
      id: v.string(),
      owner: v.string(),
      title: v.string(),
      due: v.string(),
      done: v.boolean(),
    }),
    indexes: { agenda: ['owner', 'done', 'due'], byDay: ['due'] },
    search: ['title'],
  });
