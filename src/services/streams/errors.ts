import { Checks } from '../../kit/checks.ts';
import { CodedError } from '../../kit/errors.ts';

/**
 * The code of a `StreamError`. Calls can also reject with a `TabringError`.
 * - `invalid-argument`: a name, an option or a frame is not valid.
 * - `taken`: another tab publishes under this name.
 * - `unsupported`: this browser lacks WebCodecs, or the stream's codec.
 * - `unreachable`: no connection to the source or to any relay could be made.
 * - `denied`: the user or the browser refused access to the camera, microphone or screen.
 * - `no-device`: there is no camera or microphone, or another program uses it.
 * - `codec-failed`: an encoder or a decoder reported an error.
 * - `ended`: the stream has been stopped.
 */
export type StreamErrorCode =
  | 'invalid-argument'
  | 'taken'
  | 'unsupported'
  | 'unreachable'
  | 'denied'
  | 'no-device'
  | 'codec-failed'
  | 'ended';

/** The error class of streams. Branch on `code`; `message` is for people and may change. */
export class StreamError extends CodedError<StreamErrorCode> {
  override name = 'StreamError';
}

export const checks: Checks = new Checks(StreamError);
