// slow-line.ts FOLDER DURATION_MS: fills a pipe through a slow uplink, and prints `SlowLineFigures` as JSON. It changes
// the network, so `run.ts` starts it in a network and mount namespace of its own.
import { execFileSync } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { networkInterfaces } from 'node:os';
import { join } from 'node:path';
import { chromium, type Browser } from 'playwright-core';
import { CHROMIUM_FLAGS, findChromium } from '../../scripts/chromium.ts';
import { Tab, withLab, type Lab } from '../../scripts/lab/lab.ts';
import { joined, pageUrl, settled, type Member } from './tabs.ts';

export type SlowLineFigures = {
  /** The durations of the sender's reads, before and while the pipe is full. */
  readonly idleMs: readonly number[];
  readonly fullMs: readonly number[];
  readonly kbps: number;
  readonly suspicions: number;
  /** The share of the sender's packets for which the line's queue had no room. */
  readonly lossRatio: number;
};

/** The range is reserved for tests. */
const HUB = '198.18.0.1';

const NETWORK = [
  'mount -t tmpfs tmpfs /run/netns',
  'ip link set lo up',
  'ip netns add sender',
  'ip link add hub type veth peer name line netns sender',
  `ip address add ${HUB}/24 dev hub`,
  'ip link set hub up',
  'ip route add default via 198.18.0.2', // WebRTC finds no candidates without a default route.
  'ip -n sender link set lo up',
  'ip -n sender address add 198.18.0.2/24 dev line',
  'ip -n sender link set line up',
  `ip -n sender route add default via ${HUB}`,
];
const SLOW_UPLINK = 'tc -n sender qdisc add dev line root tbf rate 2mbit burst 3000 latency 50ms';

const [folder = '', duration] = process.argv.slice(2);
const durationMs = Number(duration);

function run(line: string): string {
  const [program = '', ...args] = line.split(' ');
  return execFileSync(program, args, { encoding: 'utf8' });
}

async function launchSender(args: readonly string[]): Promise<Browser> {
  const [path, executablePath] = [await findChromium({ report: () => {} }), join(folder, 'sender')];
  const script = `#!/bin/sh\nexec ip netns exec sender '${path}' "$@"\n`;
  writeFileSync(executablePath, script, { mode: 0o700 });
  return chromium.launch({ executablePath, args: [...CHROMIUM_FLAGS, ...args] });
}

async function fill(sender: Member, others: readonly Member[]): Promise<SlowLineFigures> {
  const [all, receiver] = [[sender, ...others], others[0]!];
  await settled(all);
  await sender.tab.evaluate(() => window.pipeBench.ring.put('key', 'value'));
  run(SLOW_UPLINK);
  for (const { tab } of all) await tab.evaluate(() => (window.pipeBench.seen.suspicions = 0));
  const timeReads = (ms: number): Promise<number[]> => window.pipeBench.timeReads(ms);
  const idleMs = await sender.tab.evaluate(timeReads, durationMs / 12);
  const beganMs = performance.now();
  await sender.tab.evaluate(peer => window.pipeBench.flood(peer, 'sink'), receiver.id);
  const fullMs = await sender.tab.evaluate(timeReads, durationMs);
  const bytes = await receiver.tab.evaluate(
    () => window.pipeBench.ring.snapshot().pipes?.[0]?.bytesIn ?? 0,
  );
  const kbps = (8 * bytes) / (performance.now() - beganMs);
  let suspicions = 0;
  for (const { tab } of all) {
    suspicions += await tab.evaluate(() => window.pipeBench.seen.suspicions);
  }
  const statistics = run('tc -n sender -json -statistics qdisc show dev line');
  const [{ drops, packets }] = JSON.parse(statistics) as [{ drops: number; packets: number }];
  return { idleMs, fullMs, kbps, suspicions, lossRatio: drops / (drops + packets) };
}

async function measure(lab: Lab): Promise<SlowLineFigures> {
  const args = [
    `--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE ${HUB}`,
    `--unsafely-treat-insecure-origin-as-secure=${new URL(lab.url).origin}`,
  ];
  const browser = await lab.launch({ args });
  const others: Member[] = [];
  while (others.length < 3) {
    others.push(await joined(await browser.openTab(pageUrl(lab), await browser.newContext())));
  }
  const slowBrowser = await launchSender(args);
  try {
    const page = await slowBrowser.newPage();
    await page.goto(pageUrl(lab));
    return await fill(await joined(new Tab(page, 'sender', () => Promise.resolve([]))), others);
  } finally {
    await slowBrowser.close();
  }
}

if (Object.keys(networkInterfaces()).length > 0) {
  throw new Error('this script must run in a new network namespace: use run.ts');
}
mkdirSync('/run/netns', { recursive: true });
NETWORK.forEach(run);
console.log(JSON.stringify(await withLab({ folder, signaling: true, host: HUB }, measure)));
