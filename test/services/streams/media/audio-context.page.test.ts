import { expect } from 'chai';
import { latencyMs } from '../../../../src/services/streams/audio-context.ts';
import { restoredStubs } from '../../../support/stubs.ts';

describe('the latency of sound', () => {
  const stubs = restoredStubs();

  function latencyIn(system: string): { ms: number; readCount: number } {
    const userAgent = `Mozilla/5.0 (${system}; rv:153.0) Gecko/20100101 Firefox/153.0`;
    stubs.replace(navigator, 'userAgent', userAgent);
    let readCount = 0;
    const context = {
      baseLatency: 0.25,
      get outputLatency() {
        readCount += 1;
        return 0.5;
      },
    };
    return { ms: latencyMs(context as AudioContext), readCount };
  }

  it("includes the device's", () => {
    expect(latencyIn('Windows NT 10.0; Win64; x64').ms).to.equal(750);
  });

  it('does not ask the device in Firefox on Linux, where that can freeze the tab', () => {
    expect(latencyIn('X11; Linux x86_64')).to.deep.equal({ ms: 250, readCount: 0 });
  });
});
