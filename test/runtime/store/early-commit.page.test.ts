import { expect } from 'chai';
import { commitEarly } from '../../../src/runtime/store/early-commit.ts';
import { restoredStubs } from '../../support/stubs.ts';

function commits(mode: IDBTransactionMode, requestCount: number): boolean {
  let isCommitted = false;
  const transaction = { mode, commit: (): void => void (isCommitted = true) } as IDBTransaction;
  expect(commitEarly(transaction, requestCount)).to.equal(isCommitted);
  return isCommitted;
}

const verdicts = () => ({
  oneWrite: commits('readwrite', 1),
  writes: commits('readwrite', 2),
  reads: commits('readonly', 2),
});

describe('an early commit', () => {
  const stubs = restoredStubs();

  it('ends every transaction in Chromium', () => {
    expect(verdicts()).to.deep.equal({ oneWrite: true, writes: true, reads: true });
  });

  it('leaves out several writes in Firefox, even if it poses as Chromium', () => {
    stubs.replace(globalThis, 'mozInnerScreenX', 0);
    expect(verdicts()).to.deep.equal({ oneWrite: true, writes: false, reads: true });
  });

  it('ends only a lone request in WebKit', () => {
    stubs.replace(navigator, 'userAgentData', undefined);
    expect(verdicts()).to.deep.equal({ oneWrite: true, writes: false, reads: false });
  });
});
