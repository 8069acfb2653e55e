import type * as v from 'valibot';
import type { Hold } from './machine.ts';

type Typed = { readonly type: string };

/** The schema of one type of message. */
export type MessageSchema<Message extends Typed = Typed> = v.GenericSchema<unknown, Message> & {
  readonly entries: { readonly type: { readonly literal: string } };
};

/**
 * The messages of one module. The peer validates, dispatches and sends a message by what its family declares, so a
 * new message needs only its schema, listed here, and a case in the module's handler.
 */
export interface MessageFamily<Linked extends Typed, Routed extends Typed = never> {
  /** Messages that are sent directly over a link. */
  readonly linked?: readonly MessageSchema<Linked>[];
  /** Payloads of routed requests and answers. */
  readonly routed?: readonly MessageSchema<Routed>[];
  /** Messages that need no answer: the failure detector does not expect one. */
  readonly unanswered?: readonly (Linked | Routed)['type'][];
  /** Messages that idle peers repeat periodically. No caller waits for their answers. */
  readonly periodic?: readonly (Linked | Routed)['type'][];
  /** Messages that go to and fro although nothing happens. They do not wake a peer that rests. */
  readonly upkeep?: readonly (Linked | Routed)['type'][];
  /** Large answers, which other messages may overtake on a link. */
  readonly bulk?: readonly Routed['type'][];
  /** Payloads that answer a message of their receiver, although they are routed like requests. */
  readonly replies?: readonly Routed['type'][];
  /** The messages only maintain links, so they do not keep an idle link open. */
  readonly isLinkUpkeep?: boolean;
  /** What a routed payload waits for before it is sent. Default: nothing. */
  hold?(payload: Routed, isAnswer: boolean): Hold;
}

/** The messages that a list of schemas describes. */
export type MessageOf<Schemas extends readonly v.GenericSchema[]> = v.InferOutput<Schemas[number]>;

export type LinkedOf<Family> = Family extends MessageFamily<infer Linked, infer _> ? Linked : never;

export type RoutedOf<Family> = Family extends MessageFamily<infer _, infer Routed> ? Routed : never;

/** Maximum length of a message's type, in any release. */
const TYPE_CHARS_MAX = 64;

/** The type of a decoded message; null if the value cannot be a message. */
export function typeOf(value: unknown): string | null {
  if (typeof value !== 'object' || value === null || !('type' in value)) return null;
  return typeof value.type === 'string' && value.type.length <= TYPE_CHARS_MAX ? value.type : null;
}
