import * as Y from 'yjs';
import * as yjs from '../../../../src/apps/yjs/index.ts';
import { Tabring } from '../../../../src/index.ts';
import * as collections from '../../../../src/services/collections/index.ts';

// The names are those of a page of `releasedPage`.
Object.assign(window, { Tabring, collections, yjs, Y });
