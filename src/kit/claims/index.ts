/*
 * Claims on partitions, shared by objects and queues. Not an entry of the package.
 */

export * from './claim.ts';
export { HeadRow, type Draft, type HeadPlace, type Known, type Stamped } from './head-row.ts';
export { watchHolder, type Loss, type WatchHolderOptions } from './watch-holder.ts';
