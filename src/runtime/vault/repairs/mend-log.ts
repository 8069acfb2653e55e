import type { Change, PeerId } from '../../../core/kernel/machine.ts';
import { isVaultPeer } from '../../../core/kernel/vault-peer.ts';
import type { Mending } from '../../../core/peer/mending.ts';
import type { Peer } from '../../../core/peer/peer.ts';
import type { Item } from '../../../core/replication/replica-message.ts';
import { earlierKeys } from '../../secrets/keys.ts';
import { TOKEN_COUNT_MAX } from '../frames.ts';
import { inTasks } from '../log/in-tasks.ts';
import { sourcesRecord, unlistedRecord } from '../log/log-history.ts';
import type { Order, Plan } from './log-verdict.ts';
import { stageLog } from '../log/new-log.ts';
import { lastTagOf } from '../log/read-log.ts';
import { NO_STAMP, readStamps, runNamer, type Stamps } from '../log/stamps.ts';
import type { Ask } from '../vault-connection.ts';
import type { VaultSite } from '../vault-contract.ts';
import { VaultStore } from '../log/vault-store.ts';

/** The size of one write of a staged generation, and so the step of its progress. */
const STEP_BYTES = 128 * 1024;

type Job = {
  readonly plan: Plan;
  readonly order: Order | null;
  readonly hasLog: boolean;
  onProgress(share: number): void;
};

/** The generation of a damaged log may be unknown here, so the time stands in for it. */
export function nextGeneration({ environment, memory }: VaultSite, known = 1): number {
  return Math.max(Math.max(memory.mark?.generation ?? 1, known) + 1, environment.wallMs());
}

/**
 * Writes the planned generation, and commits it. Its peer owns all cells from its first run on, and no peer runs before
 * the commit. So a tab that closes earlier changes nothing, and one that closes later is not needed.
 */
export async function mendLog(site: VaultSite, ask: Ask, job: Job): Promise<void> {
  const { plan, onProgress } = job;
  const generation = nextGeneration(site, plan.replaces?.head.generation);
  const replaces = plan.replaces?.content.lastTag ?? (await lastTagOf(ask));
  const log = await stageLog(site, ask, { generation });
  const records = await recordsOf(site, log.head.peer, job);
  const changes = [sourcesRecord(plan.histories), ...(await withStamps(site, plan, records))];
  const store = new VaultStore(site, ask, log);
  await store.open();
  const steps = inSteps(changes);
  for (const [at, step] of steps.entries()) {
    onProgress(at / steps.length);
    await store.write(step);
  }
  // A server that has lost the vault no longer knows the earlier tokens.
  const retired = earlierKeys(site.keys)
    .slice(0, TOKEN_COUNT_MAX - 1)
    .map(({ token }) => token)
    .reverse();
  const setsToken = retired.length > 0 && (job.order?.type === 'rekey' || !job.hasLog);
  // A new token ends the connection, so no compaction may be under way then.
  if (setsToken) await store.close();
  await store.commit(replaces, setsToken ? { token: site.keys.token, retired } : {});
  await store.close();
}

async function recordsOf(site: VaultSite, peer: PeerId, { plan, order }: Job): Promise<Change[]> {
  const { mendedStore } = await site.upkeep();
  const own = site.own()?.peer;
  const terms = own?.ring.state.terms ?? own?.ring.state.former;
  const heir = order?.type === 'mend' && order.heir;
  return mendedStore({
    ...plan,
    peer,
    nowMs: site.environment.wallMs(),
    ended: own && terms && lacksVault(own) ? [...plan.ended, terms] : plan.ended,
    living: [
      ...(terms ? [{ foundedAtMs: terms.foundedAtMs, id: terms.founder }] : []),
      ...(heir ? [heir] : []),
    ],
    reason: reasonOf(order),
    onConflict: site.config.onLineageConflict ?? null,
  });
}

/** The items that stay keep their stamps. The others are new writes, but a source may have had their keys for long. */
async function withStamps(
  site: VaultSite,
  plan: Plan,
  records: readonly Change[],
): Promise<Change[]> {
  const { kept, keptLog, delivered } = plan;
  if (!keptLog) return [...records];
  const stampsOf = await inTasks(site.environment, readStamps(keptLog));
  const named = runNamer(keptLog);
  const stampsFor = (item: Item): Partial<Stamps> => {
    const before = kept.items.get(item.key);
    if (!before?.value) {
      return delivered.some(({ other }) => other.items.has(item.key)) ? { born: NO_STAMP } : {};
    }
    const { at, born } = stampsOf(before);
    if (before !== item) return { born: named(born) };
    return { at: named(at), ...(born !== at && { born: named(born) }) };
  };
  const stamped = records.map((record): Change => {
    const item = record.value as Item;
    return record.table === 'items' && item.value
      ? { ...record, value: { ...item, ...stampsFor(item) } }
      : record;
  });
  return [unlistedRecord(keptLog), ...stamped];
}

/** A repeated change of the secret starts from a browser's copy, which may lack writes, as after a lost log. */
function reasonOf(order: Order | null): Mending['reason'] {
  if (order?.type === 'rekey') return order.revived ? 'mend' : 'rekey';
  return order?.type === 'restore' ? 'restore' : 'mend';
}

/** Whether the peer's lineage has lived in a log, and waits for it. */
function lacksVault({ ring, keeper }: Peer): boolean {
  const { share = 0, peers = [] } = keeper?.awaited() ?? {};
  return !ring.state.terms?.continues && share > 0 && peers.some(isVaultPeer);
}

function inSteps(changes: readonly Change[]): Change[][] {
  const steps: Change[][] = [];
  let bytes = STEP_BYTES;
  for (const change of changes) {
    if (bytes >= STEP_BYTES) {
      steps.push([]);
      bytes = 0;
    }
    steps.at(-1)?.push(change);
    const value = change.table === 'items' ? (change.value as Item).value : null;
    bytes += change.key.length + (value?.length ?? 0);
  }
  return steps;
}
