import { describe, it } from 'node:test';
import { openNineTabs } from '../../../../bench/nine-tabs/measure.ts';
import { long } from '../../../support/scale.ts';
import { withLab } from '../harness.ts';

describe('the demo’s first page, opened in nine tabs at once over WebRTC', () => {
  long(it)('forms one ring and stores a value from each tab', async () => {
    await withLab({ signaling: true }, openNineTabs);
  });
});
