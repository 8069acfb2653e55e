import { TabringError } from '../../core/kernel/errors.ts';

/** A member answered through the signaling server, but WebRTC found no route to it. */
export class NoRoute extends TabringError {
  constructor(advice: string) {
    const text = 'another tab answers through the signaling server, but there is no route to it';
    super('unreachable', `${text}: ${advice}`);
  }
}
