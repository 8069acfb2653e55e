import { utf8Length } from '../../kit/bytes.ts';
import { describe } from '../../kit/checks.ts';
import { checks, invalid, ObjectsError } from './errors.ts';
import type { AnyObject, ObjectClass, Ref, Target } from './types.ts';

const NAME_BYTES_MAX = 256;
const TYPE = /^[\w.-]{1,64}$/;
/** A random name, and the id of the lineage in which the object was created. */
export const BIRTH: RegExp = /^[\da-f]{24}@\d[\d.e+-]{0,24}\/.{1,128}$/s;
const TICKET = /^tabring:1:([^:]+):([^:]+):([^:]+)$/;

const proxies = new WeakMap<object, Ref>();

/** Records which object a proxy stands for. */
export function markProxy(proxy: object, ref: Ref): void {
  proxies.set(proxy, ref);
}

/** The ref of a proxy; undefined for any other object. */
export function refOfProxy(value: object): Ref | undefined {
  return proxies.get(value);
}

/** Throws `invalid-argument` unless it is a `static type`. */
export function checkType(type: unknown): string {
  if (typeof type === 'string' && TYPE.test(type)) return type;
  throw checks.refusal('static type', '1 to 64 letters, digits, _, . or -', type);
}

/** Throws `invalid-argument` unless it can be part of a sort key. `what` names it in the error. */
export function checkName(name: unknown, what = 'name'): string {
  if (typeof name !== 'string' || name === '') {
    throw checks.refusal(what, 'a non-empty string', name);
  }
  if (/[\p{Cc}\p{Cs}]/u.test(name)) {
    throw invalid(`${what} must not contain a control character or a lone surrogate`);
  }
  if (utf8Length(name) > NAME_BYTES_MAX) {
    throw invalid(`${what} must be at most ${NAME_BYTES_MAX} bytes of UTF-8`);
  }
  return name;
}

/** The ref of the object with this class and name. The object need not exist. */
export function refTo<T extends AnyObject>(Class: ObjectClass<T>, name: string): Ref<T> {
  if (typeof Class !== 'function') throw invalid(`expected a class, got ${describe(Class)}`);
  return { type: checkType(Class.type), name: checkName(name) };
}

/** The ref of a proxy, or a validated copy of a ref. */
export function refOf<T>(target: Target<T>): Ref<T> {
  const given = typeof target === 'object' && target !== null ? target : null;
  const { type, name, birth } = ((given && (proxies.get(given) ?? given)) as Ref) ?? {};
  if (typeof type !== 'string') throw invalid(`expected a ref or a proxy, got ${describe(target)}`);
  const ref = { type: checkType(type), name: checkName(name) };
  if (birth === undefined) return ref;
  if (typeof birth === 'string' && BIRTH.test(birth)) return { ...ref, birth };
  throw invalid(`the birth of a ref must not be changed, got ${describe(birth)}`);
}

/** Identifies the name of an object in maps and messages. */
export function keyOf({ type, name }: Ref): string {
  return `${type}/${name}`;
}

/** The ref without its birth. */
export function byName({ type, name }: Ref): Ref {
  return { type, name };
}

/** The id of the lineage in which this birth took place. */
export function lineageOf(birth: string): string {
  return birth.slice(birth.indexOf('@') + 1);
}

/** The ticket for a ref with a birth. */
export function toTicket({ type, name }: Ref, birth: string): string {
  return ['tabring', 1, type, encodeURIComponent(birth), encodeURIComponent(name)].join(':');
}

/** The inverse of `toTicket`. Throws `invalid-argument` for any other text. */
export function fromTicket(ticket: unknown): Ref {
  const parts = (typeof ticket === 'string' && TICKET.exec(ticket)) || [];
  try {
    const [type, birth, name] = parts.slice(1).map(decodeURIComponent);
    return refOf({ type, name, birth } as Ref);
  } catch (cause) {
    const text = `expected a ticket from space.ticket, got ${describe(ticket)}`;
    throw new ObjectsError('invalid-argument', text, { cause });
  }
}
