import { Tabring } from '../../../../src/index.ts';
import * as client from '../../../../src/services/access/client/index.ts';
import * as gateway from '../../../../src/services/access/gateway/index.ts';
import * as collections from '../../../../src/services/collections/index.ts';

// The names are those of a page of `releasedPage`.
Object.assign(window, { Tabring, collections, gateway, client });
