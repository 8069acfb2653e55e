export { checkIceServers, iceServersOf } from '../api/platform/ice-servers.ts';
export { IceCache } from '../runtime/bootstrap/ice-cache.ts';
export { newPageId, PAGE_ID_PATTERN } from '../runtime/bootstrap/page-id.ts';
export { RendezvousClient } from '../runtime/bootstrap/rendezvous-client.ts';
export { parseSignalingAddress } from '../runtime/bootstrap/signaling-address.ts';
export { NotConnected } from '../runtime/bootstrap/signaling-answer.ts';
export { pageClock } from '../runtime/clock.ts';
export { fingerprintsOf } from '../runtime/link/fingerprints.ts';
