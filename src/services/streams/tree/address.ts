import type { Environment, PeerId } from '../../../index.ts';
import type { Address } from './messages.ts';

const TAG_LENGTH = 8;

/** A new address for a node of this peer. */
export function newAddress(peer: PeerId, environment: Pick<Environment, 'random'>): Address {
  const tag = Math.floor(environment.random() * 16 ** TAG_LENGTH).toString(16);
  return `${tag.padStart(TAG_LENGTH, '0')}@${peer}`;
}

export function peerOf(address: Address): PeerId {
  return address.slice(TAG_LENGTH + 1) as PeerId;
}

/** The name under which the node accepts pipes and requests. */
export function handlerOf(address: Address): string {
  return `tabring/streams/1/${address.slice(0, TAG_LENGTH)}`;
}
