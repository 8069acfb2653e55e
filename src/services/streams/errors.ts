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
export class StreamError extends Error {
  /** The kind of error. */
  readonly code: StreamErrorCode;

  constructor(code: StreamErrorCode, message: string, options?: ErrorOptions) {
    super(message, options);
    this.name = 'StreamError';
    this.code = code;
  }
}

/** Returns `value` if it is a number from `min` to `max`. Throws `invalid-argument` otherwise. */
export function checkRange(name: string, value: unknown, min: number, max: number): number {
  if (typeof value === 'number' && value >= min && value <= max) return value;
  const got = typeof value === 'number' ? value : typeof value;
  throw new StreamError(
    'invalid-argument',
    `${name} must be a number from ${min} to ${max}, got ${got}`,
  );
}
