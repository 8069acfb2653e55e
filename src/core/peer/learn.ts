import type { TentativeReads } from '../replication/content/tentative-reads.ts';
import { writesOf } from '../replication/locks/written.ts';
import type { PeerOp, PeerResult } from './contract.ts';

/** Tells the reads of later transactions what this call has committed, or has heard from a majority. */
export function learn(op: PeerOp, result: PeerResult, reads: TentativeReads, nowMs: number): void {
  if (!reads.hasLateSource || 'isUnconfirmed' in result || ('isLocal' in op && op.isLocal)) return;
  if (op.type === 'get' && result.type === 'value') reads.onValue(op.key, result, nowMs);
  if (op.type === 'getRange' && result.type === 'rows') reads.onRows(op, result, nowMs);
  const changes = result.type === 'turn' ? result.changes.values() : [];
  for (const { key, version, value = null } of changes) {
    const found = version && ({ type: 'value', value, version, base: version.counter } as const);
    if (found) reads.onValue(key, found, nowMs);
  }
  if (op.type === 'put' && result.type === 'written') {
    reads.onWritten({ key: op.key, value: op.value, version: result.version }, nowMs);
  }
  if (op.type !== 'commit' || result.type !== 'committed') return;
  op.items.forEach(({ key, value = null, batch }, item) => {
    const version = result.versions[item];
    if (!version) return;
    for (const write of writesOf(key, batch ? { batch } : { value })) {
      reads.onWritten({ ...write, version }, nowMs);
    }
  });
}
