import type { HostedJoin, JoinedRing } from './member-hook.ts';
import type { Tabring } from '../tabring.ts';

/** What `tabring-member` needs to take the place of `Tabring.join`. */
export { MEMBER_HOST, ROLLBACKS } from './member-hook.ts';
export type Joined = JoinedRing<Tabring>;
export type MemberHost = HostedJoin<Tabring>;
