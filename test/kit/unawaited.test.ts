import { expect } from 'chai';
import { WatchedCalls } from '../../src/kit/unawaited.ts';

describe('a failed call counts as handled', () => {
  const uses: Record<string, readonly [isHandled: boolean, (call: Promise<unknown>) => unknown]> = {
    'not if it is dropped': [false, () => undefined],
    'if it is caught': [true, call => call.catch(() => undefined)],
    'if it is caught further down': [true, call => call.then(String).catch(() => undefined)],
    'if it is settled with others': [true, call => Promise.allSettled([call])],
  };
  for (const [name, [isHandled, use]] of Object.entries(uses)) {
    it(name, async () => {
      const calls = new WatchedCalls({ isSilent: true });
      use(calls.add(Promise.reject(new Error('no'))));
      await new Promise(resolve => setTimeout(resolve));
      calls.onReturned();
      expect([calls.hasOpen, calls.failure === null]).to.deep.equal([false, isHandled]);
    });
  }
});
