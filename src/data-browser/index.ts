// oxlint-disable-next-line import/no-unassigned-import -- It defines <ring-outbox>.
import '../services/collections/elements/ring-outbox/ring-outbox.ts';

export { RingData } from './ring-data.ts';
export type { ReactDataElements } from './react.ts';
