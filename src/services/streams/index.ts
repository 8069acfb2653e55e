export type { VideoSettings } from './capture/video-settings.ts';
export { StreamError, type StreamErrorCode } from './errors.ts';
export { publish } from './publish.ts';
export type { Broadcast, BroadcastSettings, BroadcastStats, PublishOptions } from './publish.ts';
export { testPicture } from './test-picture.ts';
export type { Level, SourceStats, TreeNode, ViewerState, ViewerStats } from './tree/contract.ts';
export { readTree } from './tree/read-tree.ts';
export { watch } from './watch.ts';
export type { PictureListener, Player, PlayerStats, WatchOptions } from './watch.ts';
