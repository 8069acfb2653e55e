import * as v from 'valibot';
import { decode } from '../../src/core/kernel/codec.ts';
import {
  VIEW_BYTES_MAX,
  type MemberRequest,
  type ReaderRequest,
  type ViewPlace,
} from '../../src/runtime/vault/view-protocol.ts';
import { Refusal } from '../protocol.ts';

const PLACE = /^\/([\da-f]{64})\/([\da-f]{40})$/;
const PIECE_NAME = /^[\da-f]{64}$/;
const MARK = /^([a-z-]{1,16}\.[\da-f]{0,64})?$/;

/** A request is one object, whose byte arrays count as a second level. */
const SHAPE = { depthMax: 2, partCountMax: 16 };

const token = v.pipe(v.instance(Uint8Array), v.maxLength(64));
const label = v.pipe(v.string(), v.regex(/^[\da-f]{32}$/));
const former = v.pipe(v.string(), v.regex(/^[\da-f]{0,64}$/));

const memberRequest = v.variant('type', [
  v.object({ type: v.literal('look'), token, label }),
  v.object({ type: v.literal('list'), token, label }),
  v.object({
    type: v.literal('put'),
    token,
    label,
    former,
    tag: v.pipe(former, v.nonEmpty()),
    bytes: v.pipe(v.instance(Uint8Array), v.minLength(1), v.maxLength(VIEW_BYTES_MAX)),
  }),
  v.object({ type: v.literal('outdate'), token, label, former }),
  v.object({ type: v.literal('withdraw'), token, label }),
]);

/** `path` is what follows `/view`. Like the other functions here, it throws a `Refusal`. */
export function parsePlace(path: string): Pick<ViewPlace, 'network' | 'address'> {
  const [, network, address] = PLACE.exec(path) ?? [];
  if (network && address) return { network, address };
  throw new Refusal(400, 'malformed', 'The path of a view must have a network and an address.');
}

export function parseReaderRequest(query: URLSearchParams): ReaderRequest {
  const name = query.get('piece');
  if (name !== null && PIECE_NAME.test(name)) return { type: 'piece', name };

  const known = query.get('known') ?? '';
  if (name === null && MARK.test(known)) return { type: 'read', known, waits: query.has('wait') };
  throw new Refusal(400, 'malformed', 'The query must name a piece, or a mark of the view.');
}

export function parseMemberRequest(body: Uint8Array): MemberRequest {
  const given = decode(body, body.length, SHAPE)?.value;
  const { success, output } = v.safeParse(memberRequest, given, { abortEarly: true });
  if (success) return output;
  throw new Refusal(400, 'malformed', 'The body must be a request about a view.');
}
