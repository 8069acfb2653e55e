import { TabringError } from '../../core/kernel/errors.ts';
import { pushTo, type PeerId } from '../../core/kernel/machine.ts';
import { originsKey } from '../../core/replication/lineage/origins-key.ts';
import { all } from '../../core/replication/lineage/roll-call.ts';
import type { ReplicaOut } from '../../core/replication/replica-contract.ts';
import type { ReplicaKeeper } from '../../core/replication/replica-keeper.ts';
import { viewKey } from '../../core/replication/replica-parts.ts';
import { loadOf } from '../../core/replication/views/load.ts';
import type { Slot } from '../../core/replication/views/slot-table.ts';
import type { Roster } from '../../core/ring/roster.ts';
import type { Inspection } from '../lifecycle/member-hook.ts';
import type { Supervisor } from '../lifecycle/supervisor.ts';
import type { CallOptions } from '../options.ts';

/** Asks the owners of all slots what they hold. Costs about one message for each owner. Rejects as a read does. */
export async function inspectSlots(
  supervisor: Supervisor,
  options: CallOptions,
): Promise<Inspection> {
  const results: Inspection[] = [];
  const run = (keeper: ReplicaKeeper, out: ReplicaOut, done: () => void): void => {
    const roster = supervisor.session?.driver?.peer.roster;
    if (!roster) return done();
    inspect(keeper, roster, out, result => {
      results.push(result);
      done();
    });
  };
  await supervisor.calls.call({ type: 'withReplicas', run }, options, 'repeatable');
  const result = results.at(-1);
  if (result) return result;
  throw new TabringError('unreachable', 'this peer is not on a ring');
}

function inspect(
  { parts, rollCall, register }: ReplicaKeeper,
  roster: Roster,
  out: ReplicaOut,
  onResult: (result: Inspection) => void,
): void {
  const { slots, placement, config } = parts;
  const every = Array.from({ length: placement.slotCount }, (_, slot) => slot);
  const browserOf = (peer: PeerId): string => roster.cardOf(peer)?.traits.browser ?? peer;
  rollCall.start(every, out, ({ holding, answered }) => {
    const present = new Set([parts.ring.self.peer, ...answered]);
    let diskCount = placement.degree;
    /** Slots that look blocked, by their view. */
    const doubtful = new Map<string, number[]>();
    for (const slot of every) {
      const view = slots.view(slot);
      const held = holding.get(slot);
      const replicas = view && held?.epoch === view.epoch ? [...held.replicas] : [];
      const owners = holdersOf(slots.get(slot), replicas, present);
      diskCount = Math.min(diskCount, new Set(owners.map(browserOf)).size);
      if (replicas.length >= placement.majority && !view?.isClosed) continue;
      pushTo(doubtful, view ? viewKey(view) : '', slot);
    }
    // A read decides: it waits for a change of view, and replaces owners that have said goodbye.
    let blockedCount = 0;
    const reads = [...doubtful.values()].map(group => (go: () => void) => {
      const onBase = (base: object | null): void => {
        if (base === null) blockedCount += group.length;
        go();
      };
      register.check(originsKey(group[0] ?? 0, 0), config.requestTimeoutMs, onBase, out);
    });
    all(reads, () => {
      const cards = [roster.own, ...roster.candidates].filter(
        ({ traits }) => traits.role === 'always-on',
      );
      const alwaysOn = cards.map(({ ref }) => ref.peer);
      onResult({
        blockedShare: blockedCount / every.length,
        diskCount,
        alwaysOn,
        load: loadOf(parts).own,
      });
    });
  });
}

/**
 * The present peers that have the slot's data. If a cell's new owner says that it has none yet, the former owner still
 * retains it, and a continuation reads it there. An absent owner may have got its data long ago, so nobody counts for it.
 */
function holdersOf(
  known: Slot | null,
  held: readonly number[],
  present: ReadonlySet<PeerId>,
): PeerId[] {
  return (known?.view.owners ?? []).flatMap((owner, replica) => {
    if (!present.has(owner)) return [];
    if (held.includes(replica)) return owner;

    const former = known?.before?.owners[replica];
    return former !== undefined && former !== owner && present.has(former) ? former : [];
  });
}
