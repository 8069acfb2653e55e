import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { addTo, hasContent, killHalfWay, MIB, untilSettled } from '../../../../bench/files/tabs.ts';
import { withLab, type Lab, type Tab, type TabBrowser } from '../harness.ts';

async function openSwarm(lab: Lab, browser: TabBrowser): Promise<Tab> {
  const query = new URLSearchParams({ signaling: lab.signaling.url });
  const tab = await browser.openTab(`/test/system/tabs/files/swarm.html?${query}`);
  await tab.waitFor(() => 'swarm' in window, { timeoutMs: 60_000 });
  return tab;
}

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
  const { next, id } = await killHalfWay(tabs, content);
  // What was in flight at the kill depends on the machine's load. What was stored must not be fetched again.
  const { bytesIn } = await next.evaluate(() => window.swarm.files.metrics());
  assert.ok(bytesIn <= content.size / 2, `the new tab has fetched ${bytesIn} bytes`);
  assert.equal(await hasContent(next, id, content), true);
}

describe('files between two browsers', () => {
  it('arrive whole, also when they are empty or the reader is killed half way', () =>
    withLab({ signaling: true }, transfer));
});
