export { RingOutbox, type DescribeAction } from './ring-outbox/ring-outbox.ts';
