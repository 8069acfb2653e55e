import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { long } from '../../../support/scale.ts';
import { withLab, type Tab } from '../harness.ts';
import { get, openPeer, put, untilPerfect, withServer } from '../rings.ts';

/** Going on, and becoming one again, takes seconds; two cores run all of it. */
const PATIENCE_MS = 60_000;

function reads(tab: Tab, key: string, value: string): Promise<unknown> {
  return tab.waitFor(
    async ([name, wanted]: readonly [string, string]) =>
      (await window.ring?.get(name).catch(() => null)) === wanted,
    { arg: [key, value] as const, what: `${tab.name} reads ${value}`, timeoutMs: PATIENCE_MS },
  );
}

/** Uses `<ring-status>` by keyboard, once it names the missing tab. */
async function pressContinue(tab: Tab): Promise<void> {
  await tab.evaluate(() => window.showStatus());
  await tab.page.getByText('Ask Ann to open this page.').waitFor();
  await tab.page.locator('[part=waiting] > details > summary').press('Enter');
  await tab.page.getByText('Ann missing since').waitFor();
  await tab.page.getByRole('button', { name: 'Continue without them' }).press('Enter');
  await tab.page.getByText('Continuing without the others').waitFor();
  assert.deepEqual(await tab.evaluate(() => window.ring?.waitingFor), []);
}

describe('who is left when the others vanish without a word', () => {
  for (const store of ['indexeddb', 'memory']) {
    const isByButton = store === 'indexeddb';
    long(it)(
      `continues by ${isByButton ? 'the button' : 'itself'}, and is reunited (${store})`,
      () =>
        withLab({ signaling: true }, async lab => {
          const options = {
            ...withServer(lab),
            store,
            ...(isByButton ? { mayContinue: '' } : { continueAfterMs: '2000' }),
          };
          const [here, there] = [
            await lab.launch({ profile: true }),
            await lab.launch({ profile: true }),
          ];
          // The founder vanishes: it could have continued by itself.
          const other = await openPeer(there, { ...withServer(lab), label: 'Ann' });
          const one = await openPeer(here, options);
          await untilPerfect([one, other]);
          // Each has its half of the replicas.
          for (const tab of [one, other]) {
            await tab.waitFor(() => {
              const { activeCells, learningCells } = window.ring!.snapshot().replicas;
              return activeCells === 3_072 && learningCells === 0;
            });
          }
          await put(one, 'shared', 'before');
          await put(other, 'kept', 'always');
          await there.kill();
          if (isByButton) await pressContinue(one);
          await one.waitFor(() => window.problems.includes('no-majority'), {
            what: 'it goes on',
            timeoutMs: PATIENCE_MS,
          });
          assert.equal(await get(one, 'shared'), 'before');
          await put(one, 'shared', 'alone');
          await put(one, 'new', 'alone');
          const again = await lab.launch({ profile: there.profile! });
          const back = await openPeer(again, withServer(lab));
          await reads(back, 'new', 'alone');
          for (const tab of [one, back]) {
            await reads(tab, 'shared', 'alone');
            await reads(tab, 'kept', 'always');
          }
          await put(back, 'shared', 'together');
          await reads(one, 'shared', 'together');
        }),
    );
  }
});
