// oxlint-disable-next-line import/no-unassigned-import -- It defines <ring-outbox>.
import '../ring-outbox/ring-outbox.ts';

export { RingData } from './ring-data.ts';
export type { ReactDataElements } from './react.ts';
