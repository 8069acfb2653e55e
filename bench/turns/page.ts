// This script is built with the sources of each compared version, so it uses only what all of them have.
import { Tabring } from '../../src/index.ts';
import { timed } from '../others/pages/clock.ts';

const VALUE = 'x'.repeat(100);
const ROW_COUNT = 100;

// Earlier versions have four replicas by default.
const ring = await Tabring.join({ network: 'turns', placement: 'spread', replicationDegree: 4 });

const CALLS = {
  put: i => ring.put(`key ${i}`, VALUE),
  get: i => ring.get(`key ${i}`),
  transaction: i =>
    ring.transaction(async tx => tx.put(`sum ${i}`, ((await tx.get<number>(`sum ${i}`)) ?? 0) + 1)),
  range: () => ring.partition('rows').range({ limit: ROW_COUNT }),
} satisfies Record<string, (i: number) => Promise<unknown>>;

export type Call = keyof typeof CALLS;

const bench = {
  ring,
  fill: (): Promise<void> =>
    ring.transaction(tx => {
      for (let i = 0; i < ROW_COUNT; i++) tx.partition('rows').put(`row ${i}`, VALUE);
    }),
  time: (call: Call, count: number): Promise<number[]> => timed(count, CALLS[call]),
};

declare global {
  interface Window {
    turnsBench: typeof bench;
  }
}

window.turnsBench = bench;
