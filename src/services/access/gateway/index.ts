/*
 * `tabring/gateway`: a peer that serves clients, and checks their rights.
 */

export type { Client, DeviceOptions } from '../client/client.ts';
export { AccessError, Refusal, type AccessErrorCode } from '../errors.ts';
export type {
  CreateGroupOptions,
  GroupInfo,
  GroupInviteOptions,
  GroupMember,
  Groups,
  ListGroupsOptions,
} from '../groups.ts';
export type { Invitation, InviteOptions, NewInvitation, People, Person } from '../people.ts';
export type { GroupLevel, Level, User } from '../protocol/levels.ts';
export {
  allow,
  type ActionRules,
  type CollectionRules,
  type GroupOptions,
  type Permission,
  type RowWrite,
  type Rule,
  type RuleUser,
  type Scope,
} from './allow.ts';
export type { Gateway, GatewayStatus } from './gateway.ts';
export { serve, type ServeOptions } from './serve.ts';
