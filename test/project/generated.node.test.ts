import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { it } from 'node:test';
import { GENERATED, workerModule } from '../../scripts/write-worker.ts';

it("has the text of the file store's worker as its source says", async () => {
  assert.equal(readFileSync(GENERATED, 'utf8'), await workerModule(), 'run `npm run worker`');
});
