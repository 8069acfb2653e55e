import assert from 'node:assert/strict';
import { zip } from '../../../src/apps/drive/index.ts';
import { Simulation } from '../../../src/simulation/index.ts';
import { unzip } from './world.ts';

describe('a zip', () => {
  it('is made of a Blob in a simulation', async () => {
    const folder = [{ path: 'note.txt', data: new Blob(['milk']) }];

    const bytes = await new Simulation({ seed: 1 }).drive(() => new Response(zip(folder)).bytes());

    assert.equal(String(unzip(bytes).get('note.txt')), 'milk');
  });
});
