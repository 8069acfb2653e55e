// Unlike `index.ts`, this defines no other element.
export { RingOutbox, type DescribeAction } from './ring-outbox/ring-outbox.ts';
