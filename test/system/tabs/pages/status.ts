import { RingStatusElement } from '../../../../src/elements/index.ts';
import { Tabring } from '../../../../src/index.ts';

Object.assign(window, { Tabring, RingStatusElement });
