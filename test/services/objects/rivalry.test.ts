import { expect } from 'chai';
import type { Head } from '../../../src/services/objects/rows.ts';
import { Rivalry } from '../../../src/services/objects/store/rivalry.ts';
import type { Tab } from '../../../src/services/objects/tab.ts';

const REF = { type: 'counter', name: 'a' };

/** What a tab sends before its next read, after it has read heads with these turns, `gapMs` apart. */
async function sentAfter(turns: readonly number[], gapMs = 10): Promise<unknown[]> {
  let nowMs = 0;
  const sent: unknown[] = [];
  const rivalry = new Rivalry({
    environment: { now: () => nowMs, after: () => () => {} },
    send: async (host: string, request: unknown) => void sent.push([host, request]),
  } as unknown as Tab);
  for (const turn of turns) {
    rivalry.afterRead(REF, { turn, holder: 'host' } as Head);
    nowMs += gapMs;
  }
  await rivalry.beforeRead(REF);
  return sent;
}

describe('a transaction beside the host of an object', () => {
  it('asks the host to pause if it has committed between two reads', async () => {
    expect(await sentAfter([1, 2])).to.deep.equal([['host', { kind: 'pause', ...REF }]]);
  });

  it('leaves a host alone that is idle, or was busy long ago', async () => {
    expect(await sentAfter([1, 2, 2])).to.deep.equal([]);
    expect(await sentAfter([1, 2], 3_000)).to.deep.equal([]);
  });
});
