export { QueueError, type QueueErrorCode } from './errors.ts';
export { queue } from './queue.ts';
export { topic } from './topic.ts';
export type {
  ConsumeOptions,
  Consumer,
  DeadLetter,
  DeadLetters,
  EndCounts,
  LaneStats,
  ListOptions,
  Message,
  MessageOptions,
  PublishResult,
  Queue,
  QueueOptions,
  QueueStats,
  SendOptions,
  SendResult,
  SubscribeOptions,
  Subscription,
  Topic,
  TransactHandler,
  TransactionQueue,
  TransactionTopic,
  WorkContext,
  WorkHandler,
  WorkOptions,
} from './types.ts';
