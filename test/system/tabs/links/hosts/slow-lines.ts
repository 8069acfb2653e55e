/** Three people at 100 ms round trip and 1 % loss. With the argument `relay` they reach each other only through coturn. */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { prepare } from '../../../../../scripts/lab/browser.ts';
import { Tab, withLab, type Lab } from '../../harness.ts';
import { get, put, ringPath, untilJoined, untilPerfect, withServer } from '../../rings.ts';
import { Hosts, HUB } from './hosts.ts';

const isRelayed = process.argv[2] === 'relay';

/** A packet between two hosts passes two lines. */
const LINE = { delayMs: 25, lossPercent: 0.5, isIsolated: isRelayed };
const VALUE_BYTES = 1_000_000;

async function openTab(lab: Lab, number: number): Promise<Tab> {
  const browser = await hosts.add(number, LINE, new URL(lab.url).origin);
  const page = await (await prepare(await browser.newContext())).newPage();
  return new Tab(page, `host ${number}`, () => Promise.resolve([]));
}

async function run(lab: Lab): Promise<void> {
  const tabs = (await Promise.all([1, 2, 3].map(n => openTab(lab, n)))) as [Tab, Tab, Tab];
  for (const tab of tabs) {
    await tab.page.goto(new URL(ringPath(withServer(lab)), lab.url).href);
    await untilJoined(tab);
  }
  await untilPerfect(tabs);
  for (const tab of tabs) {
    await put(tab, tab.name, 'here');
    await tab.evaluate(() =>
      window.ring!.on('trace', ({ entry }) => {
        if (entry.data?.type === 'detector.suspect') window.lines.push(entry.text);
      }),
    );
  }

  const beganMs = performance.now();
  const photo = { tookMs: 0 };
  const stored = tabs[0]
    .evaluate(
      n => window.ring!.put('photo', new Uint8Array(n).fill(7), { timeoutMs: 60_000 }),
      VALUE_BYTES,
    )
    .finally(() => (photo.tookMs = performance.now() - beganMs));
  stored.catch(() => {}); // Awaited after the small writes.
  const smallMs: number[] = [];
  while (photo.tookMs === 0) {
    const sinceMs = performance.now();
    await put(tabs[smallMs.length % tabs.length]!, `note ${smallMs.length}`, 'small');
    smallMs.push(performance.now() - sinceMs);
  }
  await stored;
  const lengths = tabs.map(tab =>
    tab.evaluate(
      async () => (await window.ring!.get<Uint8Array>('photo', { timeoutMs: 60_000 }))?.length,
    ),
  );
  assert.deepEqual(await Promise.all(lengths), [VALUE_BYTES, VALUE_BYTES, VALUE_BYTES]);
  assert.equal(await get(tabs[2], 'note 0'), 'small');

  const suspicions = (await Promise.all(tabs.map(tab => tab.evaluate(() => window.lines)))).flat();
  smallMs.sort((a, b) => a - b);
  const [median, slowest] = [smallMs[smallMs.length >> 1], smallMs.at(-1)].map(ms =>
    ms?.toFixed(0),
  );
  console.log(
    `${isRelayed ? 'through coturn' : 'directly'}: 1 MB stored in ${photo.tookMs.toFixed(0)} ms; ` +
      `${smallMs.length} small writes meanwhile, median ${median} ms, slowest ${slowest} ms; ` +
      `${suspicions.length} suspicions`,
  );
  assert.deepEqual(suspicions, []);
}

const hosts = new Hosts();
try {
  if (isRelayed) {
    const secret = randomUUID();
    Object.assign(process.env, { TURN_SECRET: secret, TURN_URLS: hosts.startRelay(secret) });
  }
  await withLab({ signaling: true, host: HUB }, run);
} finally {
  await hosts.close();
}
