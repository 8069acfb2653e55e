export { RingOutbox, type DescribeAction } from './ring-outbox/ring-outbox.ts';
export type { ReactCollectionElements } from './react.ts';
