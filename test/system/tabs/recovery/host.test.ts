import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { sleep } from '../../../support/promises.ts';
import { withLab, type Tab } from '../harness.ts';
import { get, openPeer, put, untilJoined, untilPerfect, withServer } from '../rings.ts';
import { long } from '../../../support/scale.ts';

type Lesson = {
  readonly tabs: readonly Tab[];
  readonly pupil: Tab;
  /** Stops the pupil's processes, as a closed laptop does. */
  readonly vanish: () => void;
};

const inLesson = (tabCount: number, test: (lesson: Lesson) => Promise<void>) => () =>
  withLab({ signaling: true }, async lab => {
    const options = withServer(lab);
    const [desk, laptop] = [await lab.launch(), await lab.launch()];
    const tabs: Tab[] = [];
    while (tabs.length < tabCount) tabs.push(await openPeer(desk, { ...options, role: 'host' }));
    const pupil = await openPeer(laptop, options);
    await pupil.waitFor(() => window.ring!.snapshot().replicas.activeCells === 3_072, {
      what: 'the pupil owns half of the cells',
      timeoutMs: 60_000,
    });
    await untilPerfect([...tabs, pupil]);
    await put(pupil, 'page', 'one');
    const pids = await laptop.rendererPids();
    let stopped: number[] = [];
    const vanish = (): void => {
      stopped = pids;
      for (const pid of pids) process.kill(pid, 'SIGSTOP');
    };
    try {
      await test({ tabs, pupil, vanish });
    } finally {
      for (const pid of stopped) process.kill(pid, 'SIGCONT');
    }
  });

async function checkGoesOn(tab: Tab): Promise<void> {
  await untilJoined(tab);
  assert.equal(await tab.evaluate(() => window.ring!.get('page', { timeoutMs: 60_000 })), 'one');
  await put(tab, 'page', 'two');
  assert.equal(await get(tab, 'page'), 'two');
}

describe('a host whose pupil has just vanished', () => {
  const ends: Record<string, (tab: Tab) => Promise<unknown>> = {
    closes: tab => tab.close(),
    reloads: tab => tab.page.reload(),
    crashes: tab => tab.kill(),
    'follows a link': tab => tab.page.goto(`${tab.page.url()}&wait`),
  };
  for (const [how, end] of Object.entries(ends)) {
    (how === 'closes' ? it : long(it))(
      `goes on in her second tab if the first ${how}`,
      inLesson(2, async ({ tabs, vanish }) => {
        vanish();
        await end(tabs[0]!);
        await checkGoesOn(tabs[1]!);
      }),
    );
  }

  long(it)(
    'goes on if her only tab reloads after it has missed the pupil',
    inLesson(1, async ({ tabs, vanish }) => {
      const tab = tabs[0]!;
      vanish();
      await tab.waitFor(() => window.ring!.snapshot().suspected.length > 0, {
        what: 'the pupil is suspected',
      });
      await sleep(1_000); // Between the suspicion and the use of her half.
      await tab.page.reload();
      await checkGoesOn(tab);
    }),
  );
});

describe('a host who closes both her tabs at once', () => {
  long(it)(
    'leaves her pupil going on',
    inLesson(2, async ({ tabs, pupil }) => {
      await Promise.all(tabs.map(tab => tab.close()));
      await checkGoesOn(pupil);
    }),
  );
});
