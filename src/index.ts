export { Tabring } from './api/tabring.ts';
export type { TabringEventMap } from './api/tabring.ts';
export { Group, type GroupEventMap } from './api/messages/group.ts';
export {
  BroadcastEvent,
  PeerMessageEvent,
  type AskResult,
  type BroadcastResult,
  type HandleOptions,
  type HandlerContext,
  type PublishResult,
  type RequestHandler,
} from './api/messages/messages.ts';
export { MembersChangeEvent } from './api/monitoring/member-watch.ts';
export { LineageChangeEvent, type Lineage } from './api/lifecycle/lineage.ts';
export type {
  LinkMetrics,
  Metrics,
  SlotMetrics,
  TrafficMetrics,
} from './api/monitoring/metrics.ts';
export type { Budget, SenderMetrics } from './core/messaging/budgets.ts';
export type {
  PeerChange,
  PeerListener,
  PeerState,
  WatchPeerOptions,
} from './api/monitoring/peer-watch.ts';
export type { ChangeSecretOptions } from './api/lifecycle/change-secret.ts';
export type { ForgetOptions, PendingOptions } from './api/lifecycle/forget.ts';
export type { ContinueOptions, MissingTabs } from './api/lifecycle/continuer.ts';
export type { ReachableCopy, StandbyState } from './core/replication/replica-contract.ts';
export type { LineageConflictHandler } from './api/lifecycle/lineage-conflicts.ts';
export type {
  CommitObserver,
  ObservedChange,
  ObservedKeyChange,
  ObservedRowChange,
  ObserveOptions,
  Observer,
} from './api/data/observation.ts';
export type {
  InterceptedMessage,
  InterceptedRequest,
  Interceptor,
  Next,
} from './api/messages/interceptors.ts';
export type { IceServersOption } from './api/platform/ice-servers.ts';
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
export type { KeyVersion, Versioned } from './api/data/key-version.ts';
export type { Partition, PartitionSize } from './api/data/partition.ts';
export type {
  ConnectOptions,
  Pipe,
  PipeEnd,
  PipeHandler,
  PipePriority,
  PipeSnapshot,
} from './api/pipes/pipe.ts';
export type { RangePage } from './api/data/range-page.ts';
export type { Priority, QueueLoad } from './core/peer/call-lanes.ts';
export type { RangeOptions } from './core/replication/content/partition-page.ts';
export { RingSet, type TransactionSet } from './api/data/sets.ts';
export type {
  Commit,
  Transaction,
  TransactionAttempt,
  TransactionOptions,
  TransactionPartition,
} from './api/data/transaction-types.ts';
export type { CommitStep, CommitTrace } from './core/transaction/transaction-contract.ts';
export type { TransactionId } from './core/replication/locks/plan.ts';
export type { PeerConfig } from './core/peer/contract.ts';
export type { PlacementMode, PlacementOption, Role } from './core/ring/traits.ts';
export type { Tuning } from './core/peer/tuning.ts';
export type { VaultFiles, VaultSnapshot } from './runtime/vault/vault-contract.ts';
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
} from './api/monitoring/snapshot.ts';
export type { Environment } from './api/platform/environment.ts';
export {
  CodedError,
  TabringError,
  type DataAway,
  type TabringErrorCode,
} from './core/kernel/errors.ts';
export { isRetryable } from './core/kernel/retry.ts';
export type { Closable, Closing } from './api/lifecycle/closing.ts';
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
export type { Conflict, KeyMerge, MergeHandler } from './api/conflicts/conflict.ts';
