import type { PeerOp, PeerResult } from '../../core/peer/contract.ts';
import type { Change } from '../../core/transaction/turns/turn-message.ts';

export type ReadOp = Extract<PeerOp, { type: 'get' | 'getRange' }>;

export type KnownRead = {
  readonly op: ReadOp;
  readonly result: Extract<PeerResult, { type: 'value' | 'rows' }>;
};

/** Results of reads that a run of a transaction can use without a message, by `nameOfRead`. Its commit validates them. */
export type KnownReads = {
  readonly lineage: string;
  readonly reads: ReadonlyMap<string, KnownRead>;
};

export function nameOfRead(op: ReadOp): string {
  if (op.type === 'get') return `key ${op.key}`;
  return JSON.stringify([op.partition, op.range, op.isReverse, op.countMax]);
}

/** The key or the partition that the read claims. */
export function keyOfRead({ op }: KnownRead): string {
  return op.type === 'get' ? op.key : op.partition;
}

/** The result of an earlier run, which says nothing about the present. */
export function unconfirmed({ op, result }: KnownRead): KnownRead {
  const rows = result.type === 'rows' && { isSnapshot: false };
  return { op, result: { ...result, ...rows, isUnconfirmed: true } };
}

/** A read that finds this state of a key. */
export function readOf({ key, version, value = null }: Change): KnownRead {
  const found = { value, version: version ?? null, base: version?.counter ?? 0 };
  return unconfirmed({
    op: { type: 'get', key, isLocal: false },
    result: { type: 'value', ...found },
  });
}
