import assert from 'node:assert/strict';
import { PassThrough } from 'node:stream';
import { BROWSER_SESSION, DevTools, NoAnswer } from '../../member/devtools.ts';
import { limitsFor } from '../../member/limits.ts';
import { inspect } from '../../member/page/inspect.ts';
import { ScheduledBackups, scheduleOf } from '../../member/snapshots/schedule.ts';

describe('the parts with which tabring-member looks after itself', () => {
  it('gives up a call that the browser does not answer', async () => {
    const input = new PassThrough();
    const devTools = new DevTools(input, new PassThrough());
    await assert.rejects(devTools.send(BROWSER_SESSION, 'Browser.getVersion', {}, 1), NoAnswer);
    input.destroy();
  });

  it('reports a backup that is late by its interval', () => {
    const backups = new ScheduledBackups(scheduleOf({ backups: 'b', 'backup-every': '10m' })!);
    const codesAfter = (minutes: number): string[] =>
      backups.problems(Date.now() + 60_000 * minutes).map(({ code }) => code);
    assert.deepEqual([codesAfter(5), codesAfter(11)], [[], ['backup']]);
  });

  it('lowers the limits on a small machine, and never raises them', () => {
    const counts = [0, 1e9, 2e9, 1e12].map(bytes => limitsFor(bytes).valueCountMax);
    assert.ok(counts.every((count, i) => count > (counts[i - 1] ?? 0)));
    assert.deepEqual(limitsFor(1e12), { valueCountMax: 500_000, memoryBytesMax: 512 * 2 ** 20 });
  });

  it('shows the contents of logged objects, within bounds', () => {
    const order = { id: 7, lines: [{ item: 'tea' }], tags: new Map([['a', new Set([1n])]]) };
    assert.equal(inspect(order), '{ id: 7, lines: [{ item: "tea" }], tags: { a: [1] } }');
    const cyclic: unknown[] = [];
    for (let i = 0; i < 100; i++) cyclic.push(cyclic);
    assert.ok(inspect(cyclic).length < 50_000);
  });
});
