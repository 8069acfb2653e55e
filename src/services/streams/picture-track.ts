/** A video track that shows the pictures written to it. */
export interface PictureTrack {
  readonly track: MediaStreamTrack;
  /** Takes over the picture, and closes it. */
  write(picture: VideoFrame): void;
}

/** Only Chromium has this class in pages. */
declare const MediaStreamTrackGenerator:
  | (new (init: { kind: 'video' }) => MediaStreamTrack & { writable: WritableStream<VideoFrame> })
  | undefined;

/** Uses a track generator where there is one: without a GPU, a canvas costs twice the decoding. */
export function openPictureTrack(): PictureTrack {
  if (typeof MediaStreamTrackGenerator === 'undefined') return openCanvasTrack();
  const track = new MediaStreamTrackGenerator({ kind: 'video' });
  const writer = track.writable.getWriter();
  // A write fails only after the track has been stopped.
  return { track, write: picture => void writer.write(picture).catch(() => picture.close()) };
}

function openCanvasTrack(): PictureTrack {
  const canvas = document.createElement('canvas');
  const context = canvas.getContext('2d', { alpha: false });
  const [track] = canvas.captureStream().getVideoTracks();
  if (!context || !track) throw new Error('the browser cannot capture a canvas');
  return {
    track,
    write(picture) {
      if (canvas.width !== picture.displayWidth) canvas.width = picture.displayWidth;
      if (canvas.height !== picture.displayHeight) canvas.height = picture.displayHeight;
      context.drawImage(picture, 0, 0);
      picture.close();
    },
  };
}
