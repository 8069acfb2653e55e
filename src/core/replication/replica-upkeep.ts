import { BusyCollector } from './content/busy-collector.ts';
import { Collector } from './content/collector.ts';
import type { Copier } from './content/copier.ts';
import type { RegisterClient } from './content/register-client.ts';
import { Repair } from './content/repair.ts';
import type { Absences } from './lineage/absences.ts';
import { ExchangeHost } from './lineage/changes/exchange-host.ts';
import { Dissolver } from './lineage/dissolver.ts';
import { Gatherer } from './lineage/gatherer.ts';
import { LineageHost } from './lineage/lineage-host.ts';
import type { LineageNotes } from './lineage/lineage-notes.ts';
import type { RollCall } from './lineage/roll-call.ts';
import type { OnLineageConflict } from './replica-contract.ts';
import type { KeeperPorts, ReplicaParts } from './replica-parts.ts';
import { Standby, type StandbyTools } from './standby/standby.ts';
import type { ViewChanger } from './views/view-changer.ts';
import type { ViewFinder } from './views/view-finder.ts';

type Tools = Pick<KeeperPorts, 'write'> & {
  readonly absences: Absences;
  readonly changer: ViewChanger;
  readonly copier: Copier;
  readonly finder: ViewFinder;
  readonly notes: LineageNotes;
  readonly register: RegisterClient;
  readonly rollCall: RollCall;
  readonly onLineageConflict: OnLineageConflict | null;
  /** Null where the ring alone places the cells. */
  readonly standby: Omit<StandbyTools, 'finder' | 'absences'> | null;
};

/** The modules of the replica keeper that no read, vote or change of view needs. */
export class ReplicaUpkeep {
  readonly repair: Repair;
  readonly collector: Collector;
  readonly busyCollector: BusyCollector;
  /** Takes in networks that merge into this one. */
  readonly host: LineageHost;
  readonly exchange: ExchangeHost;
  /** Merges this network into an older one. */
  readonly dissolver: Dissolver;
  readonly gatherer: Gatherer;
  readonly standby: Standby | null;

  constructor(parts: ReplicaParts, tools: Tools) {
    this.repair = new Repair(parts, tools.copier);
    this.collector = new Collector(parts);
    this.busyCollector = new BusyCollector(parts, tools.copier);
    this.host = new LineageHost(parts, tools.register, tools.write);
    this.exchange = new ExchangeHost(tools.register, tools.write);
    this.dissolver = new Dissolver(parts, tools, tools.notes, tools.onLineageConflict);
    const { finder, absences } = tools;
    this.standby = tools.standby && new Standby(parts, { ...tools.standby, finder, absences });
    this.gatherer = new Gatherer(parts, { ...tools, standby: this.standby });
  }
}
