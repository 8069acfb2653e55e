import { expect } from 'chai';
import { isRetryable, TabringError, type Tabring } from '../../src/index.ts';
import { onLeave } from '../../src/kit/closing.ts';
import { QueueError } from '../../src/services/queues/index.ts';
import { Simulation } from '../../src/simulation/index.ts';

async function drive(test: (ring: Tabring, sim: Simulation) => unknown): Promise<void> {
  const sim = new Simulation({ seed: 1, slotCount: 4 });
  const ring = await sim.join({ network: 'services' });
  await sim.drive(() => test(ring, sim));
}

describe('what a ring does for its services', () => {
  it('reports a background error, and fires one `problem` with it as the cause', async () => {
    const mistake = new RangeError('a mistake');
    const problems: TabringError[] = [];
    const reported = await drive((ring, sim) => {
      ring.on(
        'problem',
        ({ error }) => problems.push(error) && ring.environment.reportError(error),
      );
      ring.environment.reportError(mistake);
      return sim.sleep(1);
    }).catch((error: unknown) => error);
    expect(reported).to.equal(mistake);
    expect(problems.map(({ code, cause }) => [code, cause])).to.deep.equal([
      ['background-failed', mistake],
    ]);
  });

  it('waits in `leave` until they have closed, but not beyond its deadline', () =>
    drive(async (ring, sim) => {
      let isClosed = false;
      onLeave(ring, () => sim.sleep(2_000).then(() => (isClosed = true)));
      onLeave(ring, () => new Promise(() => {}));
      await ring.leave({ timeoutMs: 3_000 });
      expect(isClosed).to.equal(true);
    }));

  it('tells which errors a retry can help', () => {
    const retryable = [new TabringError('conflict', ''), new QueueError('busy', '')];
    const foreign = Object.assign(new Error(), { code: 'busy' });
    const final = [new TabringError('left', ''), new QueueError('mismatch', ''), foreign];
    expect([...retryable, ...final].filter(isRetryable)).to.deep.equal(retryable);
  });
});
