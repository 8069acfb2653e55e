/*
 * Claims on partitions, shared by objects and queues. Not an entry of the package.
 */

export * from './claim.ts';
export { HeadRow, type Draft, type Known } from './head-row.ts';
export { watchHolder, type Loss } from './watch-holder.ts';
