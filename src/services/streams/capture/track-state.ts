import type { TrackState } from '../tracks.ts';

export function stateOf(track: MediaStreamTrack | undefined): TrackState {
  if (!track) return 'absent';
  if (track.readyState === 'ended') return 'ended';
  return !track.enabled || (track.muted && isDevice(track)) ? 'muted' : 'live';
}

/** Chromium also marks a screen or a canvas as muted while its picture stands still. Only cameras have a group. */
function isDevice(track: MediaStreamTrack): boolean {
  return track.kind === 'audio' || Boolean(track.getSettings().groupId);
}
