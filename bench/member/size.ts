import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { table, whole, type Row } from '../table.ts';
import { BenchPeer } from './peer.ts';

const SAMPLE_MS = 200;
/** The compaction of new values begins after ten seconds. */
const REST_MS = 20_000;
const VALUE_BYTES = 200;

const fillerOf = (count: number): string => `export default async ring => {
  const put = i => ring.put('key ' + i, crypto.getRandomValues(new Uint8Array(${VALUE_BYTES})));
  for (let from = 0; from < ${count}; from += 1_000) {
    await Promise.all(Array.from({ length: Math.min(1_000, ${count} - from) }, (_, i) => put(from + i)));
  }
  console.log('filled');
};`;

/** The memory of an always-on peer with all its processes: empty, with data, and during a scheduled backup. */
export async function measure(count = 100_000): Promise<string> {
  const peer = new BenchPeer();
  const peakUntil = async (end: Promise<unknown>): Promise<number> => {
    let peak = 0;
    const timer = setInterval(() => (peak = Math.max(peak, peer.memory().all)), SAMPLE_MS);
    await end.finally(() => clearInterval(timer));
    return Math.max(peak, peer.memory().all);
  };
  const row = (what: string, size: number, target = ''): Row => [what, `${whole(size)} MB`, target];
  try {
    peer.start(fillerOf(0));
    await peer.said(/filled/);
    const rows = [row('empty', await peakUntil(sleep(3_000)))];
    await peer.stop();
    peer.start(fillerOf(count));
    const keys = `${whole(count)} keys of ${VALUE_BYTES} bytes`;
    rows.push(row(`while ${keys} are written`, await peakUntil(peer.said(/filled/))));
    await peer.stop();
    // A file in the place of the folder holds the backup back until the peer is at rest.
    const backups = join(peer.folder, 'backups');
    writeFileSync(backups, '');
    peer.start(fillerOf(0), ['--backups', backups, '--backup-every', '10s']);
    const resting = peer.said(/filled/).then(() => sleep(REST_MS));
    rows.push(row('during a start with them', await peakUntil(resting)));
    const { all: atRest } = peer.memory();
    rmSync(backups);
    const peak = await peakUntil(peer.said(/: snapshot of/));
    rows.push(row('at rest', atRest), row('a backup adds', peak - atRest, '100 MB'));
    return table(['the always-on peer', 'memory', 'target'], rows);
  } finally {
    await peer.remove();
  }
}
