export type { ViewError } from '../kit/errors.ts';
export { useClient, type ClientOptions, type ClientRefs } from './use-client.ts';
export { useLinks, type LinksRefs } from './use-links.ts';
export { useLive, type LiveRefs } from './use-live.ts';
export { useRing, type RingRefs } from './use-ring.ts';
export { useView, type ViewRefs } from './use-view.ts';
