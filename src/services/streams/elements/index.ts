export { RingBroadcast } from './ring-broadcast.ts';
export type { MediaSourceName } from './open-media.ts';
export { RingWatch } from './ring-watch.ts';
export { RingStreamTree } from './ring-stream-tree.ts';
export type { ReactStreamElements } from './react.ts';
