export { Simulation, type PeerOptions } from './simulation.ts';
export type { SimulatedPeer, SimulationOptions } from './simulation.ts';
export { LAN, LINK_FAILURE_MS, type SimulatedNetwork } from './network.ts';
export { drawLatency, parseLatency, type Latency } from './latency.ts';
export {
  FAULT_KINDS,
  parsePlan,
  planFaults,
  STORE_FAULT_KINDS,
  type Fault,
  type FaultKind,
  type FaultPlan,
  type Neighbour,
  type Place,
  type PlanOptions,
  type Sessions,
} from './fault-plan.ts';
export { FaultPlayer } from './fault-player.ts';
export {
  fingerFaults,
  OverlapCounter,
  overlaps,
  overlayFaults,
  OwnerIndex,
  ringFaults,
  sortedMembers,
} from './checks.ts';
export { cycleFault } from './cycle.ts';
export { RingWatch, type Violation } from './ring-watch.ts';
export {
  checkLinearizability,
  describeOperation,
  type LinearizabilityOptions,
  type LinearizabilityVerdict,
} from './linearizability.ts';
export type { RegisterOperation } from './register-operation.ts';
export {
  checkSerializability,
  type CycleType,
  type SerializabilityReport,
  type SerializabilityViolation,
} from './serializability.ts';
export { type ListOp, type ListTransaction, type TransactionOutcome } from './list-history.ts';
export { ListPlanner, type ListPlan, type ListPlanOptions } from './list-planner.ts';
export {
  checkBank,
  drawBankPlan,
  type BankOptions,
  type BankPlan,
  type BankPlanOptions,
  type BankReport,
  type BankTransaction,
  type BankViolation,
} from './bank.ts';
export {
  checkSets,
  SetPlanner,
  type SetOperation,
  type SetPlan,
  type SetPlanOptions,
  type SetReport,
  type SetValue,
  type SetViolation,
} from './value-sets.ts';
export { checkRanges, type RangeOp, type RangeTransaction } from './range-history.ts';
export { AimedCrashes } from './aimed-crashes.ts';
export {
  exploreCommit,
  type CommitExplorerOptions,
  type CommitExplorerReport,
} from './commit-explorer.ts';
export {
  COMMIT_SCENARIOS,
  exploreCommitOrders,
  replayCommitOrder,
  type CommitOrdersOptions,
  type CommitScenario,
} from './commit-orders.ts';
export { LossGuard } from './loss-guard.ts';
export { RegisterHistory, type Outcome, type Recorded } from './register-history.ts';
export { RegisterWorkload, type RegisterOptions } from './register-workload.ts';
export { cellFaults, replicaFaults, transactionFaults } from './replica-checks.ts';
export { ReplicaWatch, type KeptSlot } from './replica-watch.ts';
export { BroadcastWorkload } from './broadcast-workload.ts';
export {
  runSimulated,
  type ReadValues,
  type SimulatedTransaction,
  type TransactionEnd,
} from './simulated-transaction.ts';
export { TransactionWorkload } from './transaction-workload.ts';
export { LookupWorkload, Tally, type Workload } from './workload.ts';
export {
  FINGER_MS_MAX,
  HEAL_MS_MAX,
  runOverlay,
  WORKLOADS,
  type OverlayReport,
  type OverlayRunOptions,
  type WorkloadName,
} from './overlay-run.ts';
export { runLoad, type LoadReport, type LoadRunOptions } from './load-run.ts';
export { PAGES, type ProcessorOptions } from './processors.ts';
export { shrinkRun, type Shrunk } from './shrink.ts';
export {
  explore,
  EXPLORE_SCENARIOS,
  replaySchedule,
  type ExploreOptions,
  type ExploreReport,
  type ExploreScenario,
} from './explorer.ts';
export {
  exploreViews,
  VIEW_SCENARIOS,
  type ViewCheck,
  type ViewDefect,
  type ViewExploreOptions,
  type ViewExploreReport,
  type ViewScenario,
} from './view-explorer.ts';
export {
  runAvailability,
  type AvailabilityOptions,
  type AvailabilityReport,
} from './availability-run.ts';
export { Random } from './random.ts';
export { type CrashedWrites } from './simulated-disk.ts';
export { SimulatedStore, type SimulatedImage, type WriteOutcome } from './simulated-store.ts';
export type { PeerEvent, PeerOp, PeerResult } from '../peer/contract.ts';
export type { PeerMessage } from '../peer/protocol.ts';
export type { RegisterResult } from '../replication/content/register-client.ts';
export { SPACE, idOf, type Id } from '../kernel/identifier.ts';
export type { PeerId, PeerRef } from '../kernel/machine.ts';
