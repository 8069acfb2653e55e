import { totalmem } from 'node:os';
import { REPLICA_CONFIG } from '../src/core/replication/replica-contract.ts';
import type { Limits } from './page/report.ts';

/** The command and its browser without data, during a backup. */
const BASE_BYTES = 500e6;
/** What a value needs beyond its size, and what each byte of it needs, with the garbage of many writes. */
const VALUE_BYTES = 2_500;
const BYTE_FACTOR = 3;
/** A machine below the base size can still be used for a trial. */
const SHARE_MIN = 0.02;

/** The memory of the machine, or that of this process's container or service if it is less. */
export function memoryBytesOfMachine(): number {
  return Math.min(totalmem(), process.constrainedMemory() || Infinity);
}

/** The limits of a peer, lowered so that a tab that reaches both still fits into the memory. */
export function limitsFor(memoryBytes: number): Limits {
  const { valueCountMax, memoryBytesMax } = REPLICA_CONFIG;
  const neededBytes = valueCountMax * VALUE_BYTES + memoryBytesMax * BYTE_FACTOR;
  const share = Math.min(1, Math.max(SHARE_MIN, (memoryBytes - BASE_BYTES) / neededBytes));
  return {
    valueCountMax: 1_000 * Math.round((share * valueCountMax) / 1_000),
    memoryBytesMax: 2 ** 20 * Math.round((share * memoryBytesMax) / 2 ** 20),
  };
}
