import type { ReplicaOut } from './replica-contract.ts';
import type { ReplicaModules } from './replica-modules.ts';

/**
 * The periodic work of a peer's replicas, about every `repairMs`. It mends what no event announces, such as a write or
 * a view that this peer has missed, and frees what is no longer needed.
 *
 * No read or commit waits for a round. So a module whose code has not loaded yet just skips it.
 */
export function runRepairRound(modules: ReplicaModules, out: ReplicaOut): void {
  const { parts, ownership, upkeep } = modules;

  // The interval varies, so that peers which started together do not all work at the same time.
  out.setTimer('replica.repair', parts.config.repairMs * (0.75 + out.random() / 2), 'periodic');

  // Catch up on items, views and cards.
  upkeep.value?.repair.start(out);
  ownership.steward.lookAround(out);
  ownership.planner?.refresh();

  // Forget what is outdated.
  parts.lastWords.tidy(out);
  parts.confirmations.tidy();
  modules.standby?.tidy(out);
  modules.tentativeReads.tidy(out.now);
  dropUnownedItems(modules, out);

  // Remove the records of old deletions.
  upkeep.value?.busyCollector.start(out);
  upkeep.value?.collector.start(out);

  ownership.wake(out);
}

/** Drops the items of slots that this peer is known not to own, unless it retains them or is about to own them. */
function dropUnownedItems(modules: ReplicaModules, out: ReplicaOut): void {
  const { parts, ownership, upkeep } = modules;

  // A continuation is collecting the items of other peers' slots here.
  if (upkeep.value?.gatherer.isBusy) return;

  modules.lastCopies?.tidy(out);

  const unowned: number[] = [];
  for (const slot of parts.items.slots()) {
    const known = parts.slots.get(slot);
    if (!known) {
      // The items were copied ahead before a crash. They stay until the slot's present owners are known.
      modules.finder.refresh(slot, out);
      continue;
    }

    const isNeeded = known.cells.size > 0 || known.retained !== null;
    if (!isNeeded && !ownership.mover.isCopying(slot)) unowned.push(slot);
  }
  parts.empty(unowned, out);
}
