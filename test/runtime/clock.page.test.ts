import { expect } from 'chai';
import { pageClock } from '../../src/runtime/clock.ts';

describe('the clock of a page', () => {
  it('orders one bell for the alarms of a callback, and none for those that it cancels', async () => {
    const clock = pageClock();
    const { postMessage } = Worker.prototype;
    let orderCount = 0;
    const count = function (this: Worker, message: unknown): void {
      orderCount += 1;
      postMessage.call(this, message);
    };

    const countAfterCallback = await new Promise(resolve => {
      clock.after(1, () => {
        Worker.prototype.postMessage = count;
        clock.after(30, () => {});
        clock.after(20, () => resolve(orderCount));
        clock.after(10, () => expect.fail('it was cancelled'))();
        queueMicrotask(() => (Worker.prototype.postMessage = postMessage));
      });
    });

    expect(countAfterCallback).to.equal(1);
  });
});
