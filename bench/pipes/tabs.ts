import type { Lab, Tab } from '../../scripts/lab/lab.ts';
import type { PeerId } from '../../src/index.ts';
import type {} from './page.ts';

export const PAGE = 'bench/pipes/page.html';

export type Member = { readonly tab: Tab; readonly id: PeerId };

export function pageUrl(lab: Lab): string {
  return new URL(`${PAGE}?${new URLSearchParams({ signaling: lab.signaling.url })}`, lab.url).href;
}

export async function joined(tab: Tab): Promise<Member> {
  await tab.waitFor(() => 'pipeBench' in window, { timeoutMs: 60_000 });
  return { tab, id: await tab.evaluate(() => window.pipeBench.ring.id) };
}

/** Waits until the replicas have stopped moving, so that they do not compete with the pipes. */
export async function settled(members: readonly Member[]): Promise<void> {
  const hasShare = (share: number): boolean => {
    const { activeCells, learningCells, frozenCells } = window.pipeBench.ring.snapshot().replicas;
    return activeCells === share && learningCells + frozenCells === 0;
  };
  const options = { arg: 4_096 / members.length, timeoutMs: 60_000 };
  await Promise.all(members.map(({ tab }) => tab.waitFor(hasShare, options)));
}
