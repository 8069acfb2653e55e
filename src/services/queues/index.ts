export { QueueError, type QueueErrorCode } from './errors.ts';
export { queue } from './queue.ts';
export { topic } from './topic.ts';
export type * from './types.ts';
