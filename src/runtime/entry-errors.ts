import { TabringError } from '../core/kernel/errors.ts';
import type { Away } from './rendezvous/protocol.ts';

/** The obstacle while `keeper` has the network's data, but cannot be joined yet. */
export function keeperAway(keeper: string): TabringError {
  const text = `${keeper} has the data of this network, but is loading, reconnecting or paused`;
  return new TabringError('unreachable', text);
}

/** The obstacle while the network has data, and no browser that keeps it is online. `away` is what the server says of those. */
export function dataAway(away: Away | null, wallMs: number): TabringError {
  const step = away?.isAlwaysOn
    ? 'The signaling server expects an always-on peer for it: start that peer'
    : "If that data is gone for good, use another network name, or join with mayFound: 'always'";
  const text = `this network has data, and no browser that keeps it is online: waiting for one. ${step}`;
  if (!away) return new TabringError('data-away', text);

  const { keeperCount, isCrowd, forMs } = away;
  const sinceMs = forMs === null ? null : wallMs - forMs;
  return new TabringError('data-away', text, { away: { keeperCount, isCrowd, sinceMs } });
}

export function nobodyThere(): TabringError {
  const text =
    'no tab of this network is open, and this tab may not found it (it is a guest, or mayFound is false): check the name and the secret';
  return new TabringError('nobody-there', text);
}
