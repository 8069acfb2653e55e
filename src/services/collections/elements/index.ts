// oxlint-disable-next-line import/no-unassigned-import -- Pages rely on this entry to define `<tab-ring>` and the inspectors.
import '../../../elements/index.ts';

export { RingOutbox, type DescribeAction } from './ring-outbox/ring-outbox.ts';
export type { ReactCollectionElements } from './react.ts';
