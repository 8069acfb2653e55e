import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { withLab, type Tab } from '../harness.ts';
import { get, openPeer, put, untilPerfect, withServer } from '../rings.ts';

const PATIENCE_MS = 60_000;

function untilKept(tab: Tab, key: string, value: string | null): Promise<unknown> {
  return tab.waitFor(
    async ([name, wanted]: readonly [string, string | null]) =>
      Boolean(window.ring?.snapshot().standby) &&
      ((await window.ring?.get(name, { consistency: 'local' })) ?? null) === wanted,
    { arg: [key, value] as const, what: `the copy has ${value}`, timeoutMs: PATIENCE_MS },
  );
}

describe('the standby copy of a member that is no owner', () => {
  it('survives a reload, and is continued when the owners have vanished', () =>
    withLab({ signaling: true }, async lab => {
      const options = { ...withServer(lab), role: 'member' };
      const [there, here] = [await lab.launch(), await lab.launch({ profile: true })];
      const owners: Tab[] = [];
      while (owners.length < 6) {
        owners.push(await openPeer(there, options, await there.newContext()));
      }
      await put(owners[0]!, 'kept', 'value');
      await put(owners[0]!, 'deleted', 'value');
      const last = await openPeer(here, { ...options, mayContinue: '' });
      await untilPerfect([...owners, last]);
      await untilKept(last, 'deleted', 'value');
      await owners[1]!.evaluate(() => window.ring!.delete('deleted'));
      await untilKept(last, 'deleted', null);
      await there.kill();
      await last.waitFor(() => window.ring?.missing?.canContinue, { timeoutMs: PATIENCE_MS });

      await last.page.reload();
      await untilKept(last, 'kept', 'value');
      await last.evaluate(() => window.showStatus());
      await last.page.locator('[part=waiting] > details > summary').press('Enter');
      await last.page
        .getByText(/^\s*The data here is from/)
        .first()
        .waitFor();
      await last.page.getByRole('button', { name: 'Continue without them' }).press('Enter');
      await last.page.getByText('Continuing without the others').waitFor();
      assert.deepEqual([await get(last, 'kept'), await get(last, 'deleted')], ['value', undefined]);
    }));
});
