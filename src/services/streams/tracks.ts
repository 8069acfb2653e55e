export const TRACK_STATES = ['live', 'muted', 'ended', 'absent'] as const;

/**
 * - `live`: the track is being sent.
 * - `muted`: the track is disabled, or the system has muted its device. Viewers get black pictures or silence.
 * - `ended`: the track or the broadcast has stopped.
 * - `absent`: the broadcast has no such track, or the sender's browser cannot encode it.
 */
export type TrackState = (typeof TRACK_STATES)[number];

/** The states of a broadcast's tracks. A change replaces the object. */
export interface Tracks {
  readonly video: TrackState;
  readonly audio: TrackState;
}

export const NO_TRACKS: Tracks = { video: 'absent', audio: 'absent' };

export function areSameTracks(a: Tracks | null, b: Tracks | null): boolean {
  return a?.video === b?.video && a?.audio === b?.audio;
}

/** Whether a video track in this state is replaced by black pictures. */
export function isBlank(state: TrackState | undefined): boolean {
  return state === 'muted' || state === 'ended';
}

/** The states after the end of the broadcast. */
export function endedTracks({ video, audio }: Tracks): Tracks {
  const end = (state: TrackState): TrackState => (state === 'absent' ? state : 'ended');
  return { video: end(video), audio: end(audio) };
}
