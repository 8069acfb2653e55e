import { expect } from 'chai';
import { type Tabring, TabringError, type TraceData, type Tuning } from '../../src/index.ts';
import { expectCode } from '../support/errors.ts';
import { dispatchPageHide } from '../support/page-cache.ts';
import { join, leaveAll } from './rings.ts';

const DEFAULTS: Tuning = {
  heartbeatMs: 450,
  patienceMs: 1_000,
  stabilizeMs: 1_000,
  linkCountMin: 16,
  repeatMs: 1_000,
  backgroundShare: 1,
  uploadKbps: null,
};

/** The page goes into the browser's cache, and comes back. */
async function goAwayAndReturn(ring: Tabring): Promise<void> {
  dispatchPageHide();
  expect(ring.status).to.equal('paused');
  window.dispatchEvent(new PageTransitionEvent('pageshow', { persisted: true }));
  await ring.put('awake', true);
}

describe('a peer that is configured while it runs', function () {
  this.timeout(30_000);
  afterEach(leaveAll);

  it('has what it was told in force, and the rest as it was', async () => {
    const ring = await join();
    expect(ring.configuration).to.deep.equal(DEFAULTS);
    ring.configure({ heartbeatMs: 300 });
    ring.configure({ linkCountMin: 40, repeatMs: 500 });
    const inForce = { ...DEFAULTS, heartbeatMs: 300, linkCountMin: 40, repeatMs: 500 };
    expect(ring.configuration).to.deep.equal(inForce);
    ring.configure({});
    expect(ring.configuration).to.deep.equal(inForce);
    await goAwayAndReturn(ring);
    expect(ring.configuration, 'of the peer that has begun anew').to.deep.equal(inForce);
  });

  it('takes nothing unknown, and nothing out of its range, and changes nothing then', async () => {
    const ring = await join();
    const wrong: [unknown, string][] = [
      [undefined, 'configure expects an object'],
      [{ heartbeat: 300 }, 'unknown setting "heartbeat"; expected one of heartbeatMs, patienceMs'],
      [{ heartbeatMs: 5 }, 'heartbeatMs must be a number from 200 to 2000, got 5'],
      [{ heartbeatMs: NaN }, 'got NaN'],
      [{ repeatMs: '500' }, 'repeatMs must be a number from 200 to 10000, got string'],
      [{ linkCountMin: 7.5 }, 'linkCountMin must be an integer from 4 to 200, got 7.5'],
      [{ patienceMs: 2_000, stabilizeMs: 60_000 }, 'stabilizeMs must be a number from 200 to 3000'],
    ];
    for (const [changes, text] of wrong) {
      const configure = (): void => ring.configure(changes as Partial<Tuning>);
      expect(configure, text)
        .to.throw(TabringError, text)
        .with.property('code', 'invalid-argument');
    }
    expect(ring.configuration).to.deep.equal(DEFAULTS);
    await ring.leave();
    await expectCode(() => ring.configure({ heartbeatMs: 300 }), 'left');
  });

  it('tells what it does as data, beside the text', async () => {
    const first = await join();
    const told: TraceData[] = [];
    const isGone = new Promise(resolve => {
      first.on('trace', ({ entry: { data } }) => {
        if (data) told.push(data);
        if (data?.type === 'link.down') resolve(data.peer);
      });
    });
    const second = await join({ network: first.network });
    const opened = told.find(data => data.type === 'link.up');
    expect(opened?.type === 'link.up' && opened.peer).to.equal(second.id);
    await second.leave();
    expect(await isGone).to.equal(second.id);
    await goAwayAndReturn(first);
    const texts = told.flatMap(data => ('why' in data ? `${data.type}: ${data.why}` : []));
    expect(texts).to.deep.equal([
      'page.paused: the page is going away',
      'page.restarted: the page is back',
    ]);
  });
});
