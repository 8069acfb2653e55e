import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { withBrowser } from '../../harness.ts';
import { get, openRing, put, untilPerfect } from '../../rings.ts';

/*
 * Goal: tabs of one browser that WebRTC has linked keep each other when the network goes. Method: a
 * namespace whose only interface is deleted. Without local links no tab would ever reach another again.
 */

await withBrowser({ profile: true }, async browser => {
  const tabs = await openRing(browser, 3);
  await untilPerfect(tabs);
  await put(tabs[0]!, 'greeting', 'hello');
  execFileSync('ip', ['link', 'delete', 'outside0'], {
    env: { ...process.env, PATH: `${process.env['PATH']}:/usr/sbin:/sbin` },
  });
  const beganMs = performance.now();
  const allLocal = () => window.ring?.snapshot().links.every(({ kind }) => kind === 'local');
  const state = () => window.ring?.snapshot().links;
  const what = 'all links are local';
  for (const tab of tabs) await tab.waitFor(allLocal, { timeoutMs: 20_000, what, state });
  console.log(`all links were local ${Math.round(performance.now() - beganMs)} ms after the cut`);
  await untilPerfect(tabs);
  for (const tab of tabs) assert.equal(await get(tab, 'greeting'), 'hello');
  await put(tabs[1]!, 'greeting', 'still here');
  for (const tab of tabs) assert.equal(await get(tab, 'greeting'), 'still here');
});
