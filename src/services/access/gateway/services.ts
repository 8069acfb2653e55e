import type { Tabring } from '../../../index.ts';
import type { Reporter } from '../../../kit/listeners.ts';
import type { Answer, GatewayFrame } from '../protocol/frames.ts';
import type { User } from '../protocol/levels.ts';
import type { Admissions } from './admissions.ts';
import type { RuleUser } from './allow.ts';
import type { Authority, Reading } from './authority.ts';
import { Sections } from './copy-sections.ts';
import type { GroupRegistry } from './group-registry.ts';
import type { Limits } from './limits.ts';
import type { ListRows } from './query-source.ts';
import type { Registry } from './registry.ts';
import type { Rules } from './rules.ts';
import { SharedReads } from './shared-reads.ts';
import { Shared, type Source } from './source.ts';

/** What all links of a gateway share. */
export interface Services {
  readonly ring: Tabring;
  readonly version: number;
  readonly rules: Rules;
  readonly fileBytes: number | ((call: { readonly user: RuleUser }) => number);
  readonly limits: Limits;
  readonly reporter: Reporter;
  readonly authority: Authority;
  readonly admissions: Admissions;
  readonly registry: Registry;
  readonly groups: GroupRegistry;
  readonly sources: Shared<Source>;
  readonly sections: Sections;
  readonly reads: SharedReads;
  readonly listRows: Readonly<Record<'visitors' | 'people', ListRows>>;
}

export function sharedRows(
  ring: Tabring,
): Pick<Services, 'sources' | 'sections' | 'reads' | 'listRows'> {
  return {
    sources: new Shared(),
    sections: new Sections(ring.environment),
    reads: new SharedReads(),
    listRows: { visitors: { count: 0 }, people: { count: 0 } },
  };
}

/** A proved link, as its calls and subscriptions use it. */
export interface Caller {
  /** The id of the device that has signed the handshake. */
  readonly device: string;
  /** The reading with which the link began. The link ends if the address or the lineage changes. */
  readonly reading: Reading;
  /** The user as last confirmed. Only a guess: data is sent to the user that `confirm` returns. */
  readonly user: User;
  /** Fires when the link closes. */
  readonly signal: AbortSignal;
  /** The user by a reading that begins after this call. If it rejects, the link is closed. */
  confirm(): Promise<User>;
  /** Waits until the gateway has room for another update of a subscription. */
  pace(): Promise<void>;
  /** Runs an allowed read of the ring, when the gateway has room for it. */
  inTurn<T>(read: () => Promise<T>): Promise<T>;
  /** So many bytes that the client has sent were asked for, and are no flood. */
  excuse(byteCount: number): void;
  send(frame: GatewayFrame): void;
  /** Resolves when the channel has taken all frames. Smaller answers may pass them, and all pass one that `isFile`. */
  answer(id: number, answer: Answer & { readonly isFile?: boolean }): Promise<void>;
  refuse(id: number, error: unknown): Promise<void>;
}
