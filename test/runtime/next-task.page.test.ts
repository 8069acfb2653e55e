import { expect } from 'chai';
import { inNextTask } from '../../src/runtime/next-task.ts';

describe('inNextTask', () => {
  it('calls back in order, those that gather last, and also what they ask for meanwhile', async () => {
    const called: string[] = [];
    await new Promise<void>(resolve => {
      inNextTask(() => called.push('last'), true);
      inNextTask(() => {
        called.push('first');
        inNextTask(() => {
          called.push('next');
          resolve();
        });
      });
      called.push('not yet');
    });
    expect(called).to.deep.equal(['not yet', 'first', 'last', 'next']);
  });
});
