import { median } from '../quantile.ts';
import { table, tell, whole } from '../table.ts';
import { runPoll, WAIT_MS, type PollOptions } from './poll.ts';

type Case = Pick<PollOptions, 'earlierCount' | 'hasVault' | 'isOffline' | 'hasTree'>;

const USUAL: Case = { earlierCount: 0, hasVault: false, isOffline: false, hasTree: true };

/** By the word that selects each of them. */
export const CASES: Readonly<Record<string, readonly [title: string, Case]>> = {
  plain: ['no vault', USUAL],
  vault: ['a vault', { ...USUAL, hasVault: true }],
  runs: ['no vault, 300 earlier rows', { ...USUAL, earlierCount: 300 }],
  offline: ['a vault, offline copies', { ...USUAL, hasVault: true, isOffline: true }],
  control: ['a vault, without the tree', { ...USUAL, hasVault: true, hasTree: false }],
};

const seconds = (ms: number): string => `${(ms / 1_000).toFixed(1)} s`;

export async function measure(
  { seed, phoneCount }: Pick<PollOptions, 'seed' | 'phoneCount'>,
  cases: readonly (typeof CASES)[string][],
): Promise<string> {
  const rows: string[][] = [];
  for (const [title, options] of cases) {
    const result = await runPoll({ seed, phoneCount, ...options });
    const { voteMs, currentMs, serverBytes } = result;
    const row = [
      title,
      whole(result.failedCount),
      `${seconds(median(voteMs))}, ${seconds(Math.max(...voteMs))}`,
      currentMs === null ? `not in ${whole(WAIT_MS / 1_000)} s` : seconds(currentMs),
      whole(result.updateCount),
      `${(result.busiestBytes / phoneCount / 1_000).toFixed(1)} kB`,
      options.hasVault ? `${whole(serverBytes / 1e6)} MB` : '',
    ];
    tell(row.join(' | '));
    rows.push(row);
  }

  const head = [
    `${whole(phoneCount)} phones`,
    'failed votes',
    'a vote: median, longest',
    'last phone current after',
    'updates shown',
    'busiest browser, for each vote',
    'server sends',
  ];
  return table(head, rows);
}
