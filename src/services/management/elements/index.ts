export { RingInspector } from './ring-inspector/ring-inspector.ts';
export { RingLoops } from './ring-loops/ring-loops.ts';
export type { ReactManagementElements } from './react.ts';
