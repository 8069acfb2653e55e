/*
 * `tabring/client`: a participant that holds no replicas, and reads and writes through a gateway.
 */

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
export type { AcceptOptions, Client, DeviceOptions, ForgetOptions } from './client.ts';
export type { Upload } from './attachments/transfers.ts';
export type { ClientFiles } from './client-files.ts';
export { connect, type ConnectOptions } from './connect.ts';
export type { ClientStatus } from './connection.ts';
