import * as v from 'valibot';

/** The route of the tunnels' websocket, below the base path of the signaling server. */
export const TUNNEL_PATH = '/tunnel';

/** A binary frame begins with the number that its page has given the tunnel, big-endian. The rest is sealed. */
export const TUNNEL_ID_BYTES = 4;

/** The largest frame of the websocket: a frame of a link, with the tunnel's number and the seal. */
export const SOCKET_FRAME_BYTES_MAX = 17 * 1024;

/** Even a tiny frame takes some objects and a system call, so each counts this much more in all limits. */
export const FRAME_COST_BYTES = 256;

/** The close code with which Firefox ends a page's websockets as soon as a navigation begins, before `pagehide`. */
export const GOING_AWAY = 1001;

/** What browsers allow for a beacon. */
export const BEACON_BYTES_MAX = 64 * 1024;

/** Maximum number of peers under whose ids one page listens. */
export const NAME_COUNT_MAX = 128;

/** The most values in a text frame. That leaves room for the fields of later releases. */
export const FRAME_VALUE_COUNT_MAX = 256;

/** The same for a beacon. A sealed frame takes more than 16 characters in it. */
export const BEACON_VALUE_COUNT_MAX = BEACON_BYTES_MAX / 16;

const text = (charsMax: number) => v.pipe(v.string(), v.minLength(1), v.maxLength(charsMax));
const id = v.pipe(v.number(), v.integer(), v.minValue(0), v.maxValue(2 ** 32 - 1));
const network = text(128);

/** `page/ID` or `peer/ID`. */
const name = text(80);

/** An X25519 public key. */
const key = v.pipe(v.string(), v.regex(/^[0-9a-f]{64}$/));

/** The secret with which the called page accepts a call. */
const ticket = text(64);

/** The token of the network's vault in hex. The server requires it once the network's secret has been changed. */
export const vaultToken = v.exactOptional(key);

const pageFrame = v.variant('type', [
  v.object({ type: v.literal('call'), id, network, to: name, key, vaultToken }),
  v.object({ type: v.literal('accept'), id, ticket, key }),
  v.object({ type: v.literal('end'), id }),
  v.object({ type: v.literal('ping') }),
]);

const serverFrame = v.variant('type', [
  v.object({ type: v.literal('accept'), id, key }),
  /** `isBroken`: the other page has not asked for the end. `refusal`: the call's `vaultToken` is not accepted. */
  v.object({
    type: v.literal('end'),
    id,
    isBroken: v.boolean(),
    refusal: v.exactOptional(v.picklist(['secret-changed', 'vault-deleted', 'secret-unknown'])),
  }),
  v.object({ type: v.literal('pong') }),
]);

/** The payload of `LISTEN` on the page's PeerServer websocket: all peers that it runs, with their incarnations. */
export const listening = v.object({
  network,
  vaultToken,
  peers: v.pipe(
    v.array(v.tuple([text(64), v.pipe(v.number(), v.safeInteger())])),
    v.maxLength(NAME_COUNT_MAX),
  ),
});

/** The payload of `CALL` on that websocket. */
export const incomingCall = v.object({ to: name, ticket, key });

/** The binary frames, in Base64, that a page has written after its browser closed the websocket with this secret. */
const lastFrames = v.object({ secret: text(64), frames: v.array(v.pipe(v.string(), v.base64())) });

export type LastFrames = v.InferOutput<typeof lastFrames>;
export type PageFrame = v.InferOutput<typeof pageFrame>;
export type ServerFrame = v.InferOutput<typeof serverFrame>;
export type Listening = v.InferOutput<typeof listening>;
export type IncomingCall = v.InferOutput<typeof incomingCall>;

/** The name under which a page, or a peer, is called. */
export function nameOf(kind: 'page' | 'peer', its: string): string {
  return `${kind}/${its}`;
}

/** Parses a text frame of a page; null for anything else. */
export function parsePageFrame(json: string): PageFrame | null {
  return parseJson(pageFrame, json, FRAME_VALUE_COUNT_MAX);
}

/** Parses a text frame of the server; null for anything else. */
export function parseServerFrame(json: string): ServerFrame | null {
  return parseJson(serverFrame, json, FRAME_VALUE_COUNT_MAX);
}

/** Parses the body of a page's beacon; null for anything else. */
export function parseLastFrames(json: string): LastFrames | null {
  return parseJson(lastFrames, json, BEACON_VALUE_COUNT_MAX);
}

/** Parses JSON of at most this many values; null for anything else. It stops at the first issue, and never throws. */
export function parseJson<Frame>(
  schema: v.GenericSchema<unknown, Frame>,
  json: string,
  valueCountMax: number,
): Frame | null {
  if (!hasAtMostValues(json, valueCountMax)) return null;

  let value: unknown;
  try {
    value = JSON.parse(json);
  } catch {
    return null; // Not JSON.
  }

  const result = v.safeParse(schema, value, { abortEarly: true });
  return result.success ? result.output : null;
}

/** Two characters can become an object, so values are counted before they are parsed. Each follows a bracket or a comma. */
function hasAtMostValues(json: string, countMax: number): boolean {
  let count = 1;
  let isInString = false;
  for (let at = 0; at < json.length && count <= countMax; at++) {
    const char = json[at];
    if (char === '"') isInString = !isInString;
    else if (char === '\\') at += 1;
    else if (!isInString && (char === ',' || char === '[' || char === '{')) count += 1;
  }
  return count <= countMax;
}
