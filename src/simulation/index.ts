export { Simulation, type PeerOptions } from './world/simulation.ts';
export type {
  DriveOptions,
  LockOptions,
  SimulatedJoinOptions,
  SimulatedPeer,
  SimulationOptions,
  TabRef,
} from './world/simulation.ts';
export type { BandwidthOptions } from './world/bandwidth.ts';
export { LAN, LINK_FAILURE_MS, type SimulatedNetwork } from './world/network.ts';
export { drawLatency, parseLatency, type Latency } from './world/latency.ts';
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
} from './faults/fault-plan.ts';
export { FaultPlayer } from './faults/fault-player.ts';
export {
  fingerFaults,
  OverlapCounter,
  overlaps,
  overlayFaults,
  OwnerIndex,
  ringFaults,
  sortedMembers,
} from './checkers/checks.ts';
export { cycleFault } from './checkers/cycle.ts';
export { RingWatch, type Violation } from './checkers/ring-watch.ts';
export {
  checkLinearizability,
  describeOperation,
  type LinearizabilityOptions,
  type LinearizabilityVerdict,
} from './checkers/linearizability.ts';
export type { RegisterOperation } from './checkers/register-operation.ts';
export {
  checkSerializability,
  type CycleType,
  type SerializabilityReport,
  type SerializabilityViolation,
} from './checkers/serializability.ts';
export {
  type ListOp,
  type ListTransaction,
  type TransactionOutcome,
} from './checkers/list-history.ts';
export {
  ListPlanner,
  type ListPlan,
  type ListPlanOptions,
} from './verify/workloads/list-planner.ts';
export {
  checkBank,
  drawBankPlan,
  type BankOptions,
  type BankPlan,
  type BankPlanOptions,
  type BankReport,
  type BankTransaction,
  type BankViolation,
} from './verify/workloads/bank.ts';
export {
  checkSets,
  SetPlanner,
  type SetOperation,
  type SetPlan,
  type SetPlanOptions,
  type SetReport,
  type SetValue,
  type SetViolation,
} from './verify/workloads/value-sets.ts';
export { checkRanges, type RangeOp, type RangeTransaction } from './checkers/range-history.ts';
export { AimedCrashes } from './faults/aimed-crashes.ts';
export {
  exploreCommit,
  type CommitExplorerOptions,
  type CommitExplorerReport,
} from './verify/explorers/commit-explorer.ts';
export {
  COMMIT_SCENARIOS,
  exploreCommitOrders,
  replayCommitOrder,
  type CommitOrdersOptions,
  type CommitScenario,
} from './verify/explorers/commit-orders.ts';
export { LossGuard } from './faults/loss-guard.ts';
export { RegisterHistory, type Outcome, type Recorded } from './checkers/register-history.ts';
export { RegisterWorkload, type RegisterOptions } from './verify/workloads/register-workload.ts';
export { cellFaults, replicaFaults, transactionFaults } from './checkers/replica-checks.ts';
export { RestWatch } from './checkers/rest-watch.ts';
export { ReplicaWatch, type KeptSlot } from './checkers/replica-watch.ts';
export { BroadcastWorkload } from './verify/workloads/broadcast-workload.ts';
export {
  runSimulated,
  type ReadValues,
  type SimulatedTransaction,
  type TransactionEnd,
} from './world/simulated-transaction.ts';
export { TransactionWorkload } from './verify/workloads/transaction-workload.ts';
export { LookupWorkload, Tally, type Workload } from './verify/workloads/workload.ts';
export {
  FINGER_MS_MAX,
  HEAL_MS_MAX,
  runOverlay,
  WORKLOADS,
  type OverlayReport,
  type OverlayRunOptions,
  type WorkloadName,
} from './verify/workloads/overlay-run.ts';
export { runLoad, type LoadReport, type LoadRunOptions } from './verify/workloads/load-run.ts';
export { PAGES, type ProcessorOptions } from './world/processors.ts';
export { shrinkRun, type Shrunk } from './verify/workloads/shrink.ts';
export {
  explore,
  EXPLORE_SCENARIOS,
  replaySchedule,
  type ExploreOptions,
  type ExploreReport,
  type ExploreScenario,
} from './verify/explorers/explorer.ts';
export {
  exploreViews,
  VIEW_SCENARIOS,
  type ViewCheck,
  type ViewDefect,
  type ViewExploreOptions,
  type ViewExploreReport,
  type ViewScenario,
} from './verify/explorers/view-explorer.ts';
export {
  runAvailability,
  type AvailabilityOptions,
  type AvailabilityReport,
} from './verify/workloads/availability-run.ts';
export { Random } from './world/random.ts';
export { type CrashedWrites } from './world/simulated-disk.ts';
export { stormLayout, type BlockLayout, type SimulatedBlocks } from './world/simulated-blocks.ts';
export { SimulatedStore, type SimulatedImage, type WriteOutcome } from './world/simulated-store.ts';
export type { PeerEvent, PeerOp, PeerResult } from '../core/peer/contract.ts';
export type { PeerMessage } from '../core/peer/protocol.ts';
export type { RegisterResult } from '../core/replication/content/register-client.ts';
export { SPACE, idOf, type Id } from '../core/kernel/identifier.ts';
export type { PeerId, PeerRef } from '../core/kernel/machine.ts';
