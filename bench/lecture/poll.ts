import type { JoinOptions, Tabring } from '../../src/index.ts';
import { collection, outbox } from '../../src/services/collections/index.ts';
import { Simulation } from '../../src/simulation/index.ts';

export interface PollOptions {
  readonly seed: number;
  readonly phoneCount: number;
  /** The rows that the collection has before the poll. From about 240 on, they span two runs. */
  readonly earlierCount: number;
  readonly hasVault: boolean;
  readonly isOffline: boolean;
  /** False for the control, in which no number of observers counts as a crowd. */
  readonly hasTree: boolean;
  /** Called when the votes begin. */
  onBegin?(sim: Simulation): void;
}

export interface PollResult {
  /** Votes that were rejected, or had not counted by the end. */
  readonly failedCount: number;
  readonly voteMs: readonly number[];
  /** From the last vote until the last phone shows all; null if that has not happened within `WAIT_MS`. */
  readonly currentMs: number | null;
  /** How often the median phone has shown new rows. */
  readonly updateCount: number;
  /** What the busiest browser has sent to other browsers, from the first vote until all phones were current. */
  readonly busiestBytes: number;
  /** What the vault's server has sent, until `COPYING_MS` after the last vote. */
  readonly serverBytes: number;
}

const UPLINK_KBPS = 5_000;
const VOTING_MS = 10_000;
export const WAIT_MS = 10_000;

/** By then every browser of a crowd has copied the vault's log. */
const COPYING_MS = 35_000;

const ARRIVAL_MS = 100;
const SETTLE_MS = 8_000;

const VAULT = {
  vault: true,
  secret: 'a-long-secret-for-the-simulated-poll-0123456789',
  signaling: 'http://localhost/signaling',
} as const;

/** A simulated lecture: the phones arrive, all watch one collection, and each adds a vote to it. */
export async function runPoll(options: PollOptions): Promise<PollResult> {
  const { seed, phoneCount, earlierCount, hasVault, isOffline, hasTree } = options;
  const sim = new Simulation({
    seed,
    slotCount: 16,
    network: { latency: { type: 'uniform', minMs: 20, maxMs: 60 }, isPerPair: true },
    ...(!hasTree && { config: { replicas: { crowds: { crowdCount: Infinity } } } }),
  });
  const join: JoinOptions = { network: 'lecture', ...(hasVault && VAULT) };
  const votesOf = (ring: Tabring) => collection(ring, 'votes', { offline: isOffline });
  const rowCount = earlierCount + phoneCount;

  const arrive = async (number: number) => {
    await sim.sleep(number * ARRIVAL_MS);
    const ring = await sim.join(join, { isPhone: true });
    const phone = { ring, votes: votesOf(ring), updateCount: 0, currentMs: Infinity };
    const show = (rows: readonly unknown[]): void => {
      phone.updateCount += 1;
      if (rows.length === rowCount) phone.currentMs = Math.min(phone.currentMs, sim.nowMs);
    };
    // A query that fails tries again, and its delay is what is measured.
    phone.votes.where({}).observe(show, { size: 1_000, onError: () => {} });
    return phone;
  };

  const lecture = async (): Promise<PollResult> => {
    const teacher = await sim.join(join);
    const earlier = Array.from({ length: earlierCount }, (_, at) => ({
      id: `${at % phoneCount}/earlier ${at}`,
      choice: at % 4,
    }));
    await votesOf(teacher).insertAll(earlier);
    const phones = await Promise.all(Array.from({ length: phoneCount }, (_, at) => arrive(at)));
    await sim.sleep(SETTLE_MS);

    for (const { ring } of [{ ring: teacher }, ...phones]) {
      sim.setBandwidth(ring, { uplinkKbps: UPLINK_KBPS });
    }
    for (const phone of phones) phone.updateCount = 0;
    const sent = meterBrowsers(sim);
    const serverBytes = sim.vault.sentBytes;
    options.onBegin?.(sim);

    const voteMs: number[] = [];
    let lastVoteMs = sim.nowMs;
    const votes = phones.map(async ({ ring, votes: rows }, at) => {
      await sim.sleep(sim.random.between(0, VOTING_MS));
      const fromMs = sim.nowMs;
      await rows.insert({ id: `${at}/vote`, choice: at % 4 });
      if (isOffline) await outbox(ring).flush();
      voteMs.push(sim.nowMs - fromMs);
      lastVoteMs = sim.nowMs;
    });
    await Promise.race([Promise.allSettled(votes), sim.sleep(VOTING_MS + WAIT_MS)]);

    const endMs = sim.nowMs + WAIT_MS;
    const currentMs = (): number => Math.max(...phones.map(phone => phone.currentMs));
    while (currentMs() === Infinity && sim.nowMs < endMs) await sim.sleep(100);
    const busiestBytes = Math.max(...sent.values());
    if (hasVault) await sim.sleep(Math.max(0, lastVoteMs + COPYING_MS - sim.nowMs));

    const updateCounts = phones.map(({ updateCount }) => updateCount).sort((a, b) => a - b);
    return {
      failedCount: phoneCount - voteMs.length,
      voteMs,
      currentMs: currentMs() === Infinity ? null : Math.max(0, currentMs() - lastVoteMs),
      updateCount: updateCounts[phoneCount >> 1] ?? 0,
      busiestBytes,
      serverBytes: sim.vault.sentBytes - serverBytes,
    };
  };
  return sim.drive(lecture);
}

/** Counts from now on the bytes that each browser sends to others. Those of a vault's peer count for its runner. */
function meterBrowsers(sim: Simulation): ReadonlyMap<string, number> {
  const sent = new Map<string, number>();
  let last: { readonly browser: string; readonly bytes: number } | null = null;
  // The simulator adds the bytes of a message to its total after the listeners, so each is counted at the next one.
  sim.onSend.push(({ number }) => {
    const bytes = sim.messageBytes;
    if (last) sent.set(last.browser, (sent.get(last.browser) ?? 0) + bytes - last.bytes);
    last = { browser: String(number), bytes };
  });
  return sent;
}
