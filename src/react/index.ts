'use client';

export type { ViewError } from '../kit/errors.ts';
export { useClient, useGateway, type ClientState, type GatewayState } from './use-access.ts';
export { useBackup, useDrive, useFiles, useSites, useWebCache } from './use-files.ts';
export { useGrants } from './use-grants.ts';
export { useLive } from './use-live.ts';
export { useManager } from './use-manager.ts';
export { useObject } from './use-object.ts';
export { useOutbox } from './use-outbox.ts';
export { usePresence } from './use-presence.ts';
export { useConsumer, useQueue, type ConsumerOptions } from './use-queue.ts';
export type { ResourceState } from './use-resource.ts';
export { useRing, type RingState } from './use-ring.ts';
export { useRow, useRows, type RowState } from './use-rows.ts';
export { useSearch, type SearchState } from './use-search.ts';
export { useBroadcast, usePlayer } from './use-stream.ts';
export { useUndo } from './use-undo.ts';
export { useView, type OpenedView } from './use-view.ts';
