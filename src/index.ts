export { Tabring } from './api/tabring.ts';
export type { TabringEventMap } from './api/tabring.ts';
export { Group, type GroupEventMap } from './api/group.ts';
export {
  BroadcastEvent,
  PeerMessageEvent,
  type AskResult,
  type BroadcastResult,
  type HandleOptions,
  type HandlerContext,
  type PublishResult,
  type RequestHandler,
} from './api/messages.ts';
export { MembersChangeEvent } from './api/member-watch.ts';
export { LineageChangeEvent, type Lineage } from './api/lineage.ts';
export type { LinkMetrics, Metrics, SlotMetrics, TrafficMetrics } from './api/metrics.ts';
export type { Budget, SenderMetrics } from './core/messaging/budgets.ts';
export type { PeerChange, PeerListener, PeerState, WatchPeerOptions } from './api/peer-watch.ts';
export type { ForgetOptions } from './api/forget.ts';
export type { MissingTabs } from './api/continuer.ts';
export type { LineageConflictHandler } from './api/lineage-conflicts.ts';
export type {
  CommitObserver,
  ObservedChange,
  ObservedKeyChange,
  ObservedRowChange,
  ObserveOptions,
  Observer,
} from './api/observation.ts';
export type {
  InterceptedMessage,
  InterceptedRequest,
  Interceptor,
  Next,
} from './api/interceptors.ts';
export type { IceServersOption } from './api/ice-servers.ts';
export type {
  AskOptions,
  CallOptions,
  GetOptions,
  JoinOptions,
  RequestOptions,
  SendOptions,
} from './api/options.ts';
export {
  AdoptionEvent,
  LineageConflictEvent,
  MemoryOnlyEvent,
  OutdatedEvent,
  ProblemEvent,
  RingChangeEvent,
  StatusChangeEvent,
  TraceEvent,
  TransactionEvent,
  type TraceData,
  type TraceEntry,
} from './api/events.ts';
export type { KeyVersion, Versioned } from './api/key-version.ts';
export type { Partition, PartitionSize } from './api/partition.ts';
export type {
  ConnectOptions,
  Pipe,
  PipeEnd,
  PipeHandler,
  PipePriority,
  PipeSnapshot,
} from './api/pipe.ts';
export type { RangePage } from './api/range-page.ts';
export type { Priority, QueueLoad } from './core/peer/call-lanes.ts';
export type { RangeOptions } from './core/replication/content/partition-page.ts';
export { RingSet, type TransactionSet } from './api/sets.ts';
export type {
  Commit,
  Transaction,
  TransactionOptions,
  TransactionPartition,
} from './api/transaction-types.ts';
export type { CommitStep, CommitTrace } from './core/transaction/transaction-contract.ts';
export type { TransactionId } from './core/replication/locks/plan.ts';
export type { PeerConfig } from './core/peer/contract.ts';
export type { Role } from './core/ring/traits.ts';
export type { Tuning } from './core/peer/tuning.ts';
export type { AdoptionPhase } from './runtime/adoption/adoption.ts';
export type {
  HostedSnapshot,
  LinkSnapshot,
  MergeSnapshot,
  ReplicaSnapshot,
  RingMember,
  RingSnapshot,
  RingStatus,
  StoreSnapshot,
} from './api/snapshot.ts';
export type { Environment } from './api/environment.ts';
export { TabringError, type TabringErrorCode } from './core/kernel/errors.ts';
export { SPACE, idOf, type Id } from './core/kernel/identifier.ts';
export type { Change, Durability, PeerId, PeerRef, StoreTable } from './core/kernel/machine.ts';
export type { Storable, Value } from './core/kernel/value.ts';
export type {
  DamagedRecord,
  PeerStore,
  PortableStore,
  StoreContent,
  StoreImage,
  StoreRecord,
} from './runtime/store/peer-store.ts';
export type { ImportOptions } from './runtime/store/transfer.ts';
