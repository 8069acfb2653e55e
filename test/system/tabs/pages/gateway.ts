import * as gateway from '../../../../src/services/access/gateway/index.ts';
import * as collections from '../../../../src/services/collections/index.ts';
import { Tabring } from '../../../../src/index.ts';

// The names are those of a page of `releasedPage`.
Object.assign(window, { Tabring, collections, gateway });
