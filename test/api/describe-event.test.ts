import { expect } from 'chai';
import { describeEvent } from '../../src/api/monitoring/describe-event.ts';
import { ref } from '../elements/fixtures.ts';

describe('the log of a peer', () => {
  const other = ref('abcdefgh12', 5);

  it('tells when a merge begins and with whom', () => {
    const data = { type: 'ring.mergeStarted', with: other } as const;
    const text = 'met abcdef of another ring; the rings merge';
    expect(describeEvent(data)).to.deep.equal({ data, topic: 'ring', text });
  });

  it('tells what a merge did here, and how long it took', () => {
    const merged = { type: 'ring.merged', with: other } as const;
    expect(describeEvent({ ...merged, pointerCount: 3, forMs: 1_230 })?.text).to.equal(
      'is done merging: 3 pointers moved within 1.2 s',
    );
    expect(describeEvent({ ...merged, pointerCount: 1, forMs: 0 })?.text).to.equal(
      'is done merging: 1 pointer moved within 0.0 s',
    );
  });

  it('tells of suspicions, and of those that are taken back', () => {
    const suspect = { type: 'detector.suspect', peer: other.peer } as const;
    expect(describeEvent({ ...suspect, isCertain: false })).to.deep.equal({
      data: { ...suspect, isCertain: false },
      topic: 'detector',
      text: 'suspects abcdef',
    });
    expect(describeEvent({ ...suspect, isCertain: true })?.text).to.equal('abcdef has closed');
    const alive = describeEvent({ type: 'detector.alive', peer: other.peer });
    expect(alive?.text).to.equal('abcdef is no longer suspected');
  });

  it('says nothing of what only the driver must know', () => {
    expect(describeEvent({ type: 'fingers.changed' })).to.equal(null);
    expect(describeEvent({ type: 'ring.probe', peers: [] })).to.equal(null);
  });
});
