import * as collections from '../../../../src/services/collections/index.ts';
import { Tabring } from '../../../../src/index.ts';
import type {} from './ring.ts';

type Task = { id: number; owner: string; due: number; slug: string };

/** A page that has the library and its collections under the same names as a page of `releasedPage`. */
declare global {
  interface Window {
    collections: typeof collections;
    /** Set by the test. */
    tasks: collections.Collection<Task>;
  }
}

Object.assign(window, { Tabring, collections });
