/* What the stream is compared with: mesh WebRTC, and a fixed tree of bare data channels. */
import type { Environment } from '../../../src/index.ts';
import { AudioSender } from '../../../src/services/streams/capture/audio-sender.ts';
import {
  VideoSender,
  type SenderOptions,
} from '../../../src/services/streams/capture/video-sender.ts';
import {
  changeSettings,
  DEFAULT_SETTINGS,
} from '../../../src/services/streams/capture/video-settings.ts';
import {
  decodePacket,
  encodePacket,
  type EncodedAudio,
} from '../../../src/services/streams/frame.ts';
import type { BroadcastSettings, PictureListener } from '../../../src/services/streams/index.ts';
import { openPictureTrack } from '../../../src/services/streams/picture-track.ts';
import { Playout } from '../../../src/services/streams/playout/playout.ts';
import type { Recorder, Recording } from './recorder.ts';

const KBPS = 600;

export class Rivals {
  readonly #recorder: Recorder;
  #connections: RTCPeerConnection[] = [];
  #children: RTCDataChannel[] = [];
  #running: { stop(): void }[] = [];
  #playout: Playout | undefined;

  constructor(recorder: Recorder) {
    this.#recorder = recorder;
  }

  /** Offers a connection that carries these tracks, or without them a data channel to a child. */
  offer(media: MediaStream | null): Promise<string> {
    const connection = this.#connect();
    if (!media) this.#children.push(connection.createDataChannel('frames'));
    for (const track of media?.getTracks() ?? []) {
      const isVideo = track.kind === 'video';
      if (isVideo) track.contentHint = 'detail'; // Keeps the size of the picture.
      const sendEncodings = [{ maxBitrate: 1_000 * (isVideo ? KBPS : 32) }];
      connection.addTransceiver(track, { direction: 'sendonly', sendEncodings });
    }
    return describe(connection);
  }

  async answer(sdp: string): Promise<string> {
    const connection = this.#connect();
    connection.ondatachannel = ({ channel }) => {
      channel.onmessage = ({ data }: MessageEvent<ArrayBuffer>) =>
        this.#onMessage(new Uint8Array(data));
    };
    await connection.setRemoteDescription({ type: 'offer', sdp });
    return describe(connection);
  }

  accept(sdp: string): Promise<void> {
    return this.#connections.at(-1)!.setRemoteDescription({ type: 'answer', sdp });
  }

  /** The frames that all mesh connections have encoded. */
  async meshFrames(): Promise<number> {
    let count = 0;
    for (const connection of this.#connections) {
      (await connection.getStats()).forEach((stats: RTCOutboundRtpStreamStats) => {
        if (stats.type === 'outbound-rtp') count += stats.framesEncoded ?? 0;
      });
    }
    return count;
  }

  /** Sends the output of the library's encoders down the bare channels, one message for each picture. */
  sendBare(environment: Environment, media: MediaStream, settings: BroadcastSettings): void {
    let [number, audio]: [number, EncodedAudio[]] = [0, []];
    const lastOfLayer = [0, 0, 0];
    const source: SenderOptions['source'] = {
      targetKbps: settings.kbps ?? KBPS,
      pushAudio: frame => audio.push({ ...frame, kind: 'audio', epoch: 1, number }),
      pushVideo: frame => {
        const dependsOn = frame.config ? null : Math.max(...lastOfLayer.slice(0, frame.layer || 1));
        lastOfLayer[frame.layer] = ++number;
        const video = { ...frame, kind: 'video', epoch: 1, number, dependsOn } as const;
        this.#send(
          encodePacket({ type: 'packet', epoch: 1, sequence: number, sentMs: 0, video, audio }),
        );
        audio = [];
      },
    };
    const options: SenderOptions = { environment, source, onError: report };
    const senders = [
      new VideoSender(changeSettings(DEFAULT_SETTINGS, settings), options),
      new AudioSender(options),
    ] as const;
    senders[0].setTrack(media.getVideoTracks()[0]!);
    senders[1].setTrack(media.getAudioTracks()[0]!);
    this.#running.push(...senders);
  }

  /** Plays what arrives on a bare channel, with the library's decoders. */
  watchBare(environment: Environment, recording: Recording): void {
    let onPicture: PictureListener;
    const listen = (listener: PictureListener) => ((onPicture = listener), () => {});
    const attach = (video: HTMLVideoElement) => {
      const { track, write } = openPictureTrack();
      Object.assign(video, { autoplay: true, muted: true, srcObject: new MediaStream([track]) });
      return listen(picture => write(picture.clone()));
    };
    this.#recorder.follow({ attach, onPicture: listen }, recording);
    const playout = new Playout({
      environment,
      isWanted: () => recording.mode !== 'relay',
      onPicture: picture => onPicture(picture),
      onChange: () => report(playout.errors.first),
    });
    if (recording.hasSound) playout.setVolume(1);
    this.#running.push((this.#playout = playout));
  }

  stop(): void {
    for (const connection of this.#connections) connection.close();
    for (const each of this.#running) each.stop();
    [this.#connections, this.#children, this.#running, this.#playout] = [[], [], [], undefined];
  }

  #connect(): RTCPeerConnection {
    this.#connections.push(new RTCPeerConnection());
    return this.#connections.at(-1)!;
  }

  #send(bytes: Uint8Array<ArrayBuffer>): void {
    for (const child of this.#children) if (child.readyState === 'open') child.send(bytes);
  }

  #onMessage(bytes: Uint8Array<ArrayBuffer>): void {
    this.#send(bytes);
    const { video, audio } = decodePacket(bytes)!;
    for (const frame of [...audio, video!]) this.#playout?.push(frame);
  }
}

function report(error: Error | null): void {
  if (error) reportError(error);
}

/** The local description, with all candidates in it. */
async function describe(connection: RTCPeerConnection): Promise<string> {
  await connection.setLocalDescription();
  while (connection.iceGatheringState !== 'complete') {
    await new Promise(resolve => (connection.onicegatheringstatechange = resolve));
  }
  return connection.localDescription!.sdp;
}
