import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import {
  addTo,
  hasContent,
  killHalfWay,
  MIB,
  openSwarm,
  untilSettled,
  withPages,
} from '../../bench/files/tabs.ts';
import { withLab, type Lab } from './harness.ts';

async function transfer(lab: Lab): Promise<void> {
  const [first, second] = [await lab.launch(), await lab.launch({ profile: true })];
  const [seed, reader] = [await openSwarm(lab, first), await openSwarm(lab, second)];
  await untilSettled([seed, reader]);
  for (const size of [0, 2_048, 300_000]) {
    const content = { size, seed: 1 };
    assert.equal(await hasContent(reader, await addTo(seed, content), content), true);
  }

  await seed.evaluate(() => window.swarm.ring.configure({ uploadKbps: 16_000 }));
  const content = { size: 12 * MIB, seed: 2 };
  const tabs = { seed, reader, reopen: () => openSwarm(lab, second) };
  const { next, id, twiceRatio } = await killHalfWay(tabs, content);
  // A transfer that began anew would repeat half of the file. The benchmark measures the exact share.
  assert.ok(twiceRatio < 0.45, `${twiceRatio} of the file was sent twice`);
  assert.equal(await hasContent(next, id, content), true);
}

describe('files between two browsers', () => {
  it('arrive whole, also when they are empty or the reader is killed half way', () =>
    withPages([], folder => withLab({ folder, signaling: true }, transfer)));
});
