import type { PeerEvent } from '../../core/peer/contract.ts';
import type { PeerMessage } from '../../core/peer/protocol.ts';
import type { Bandwidth } from './bandwidth.ts';
import type { Network } from './network.ts';
import type { OpenPages } from './open-pages.ts';
import type { PeerClocks } from './peer-clocks.ts';
import type { SimulatedPeer } from './peer-run.ts';
import type { Random } from './random.ts';
import type { SimulatedSignaling } from './simulated-signaling.ts';
import type { SimulatedImage } from './simulated-store.ts';
import type { SimulationOptions } from './simulation-options.ts';
import type { Tabs } from './tabs.ts';
import type { Timeline } from './timeline.ts';

type Listeners<Args extends unknown[]> = readonly ((...args: Args) => void)[];

/** What `PeerRuns` and `Stepper` share. */
export type WorldParts = {
  /** The public members of the `Simulation` that they use. */
  readonly sim: {
    readonly random: Random;
    readonly onStep: Listeners<[SimulatedPeer]>;
    readonly onSend: Listeners<[SimulatedPeer, PeerMessage]>;
    readonly onDown: Listeners<[SimulatedPeer]>;
    readonly onLinkFailed: Listeners<[]>;
    readonly onUp: Listeners<[SimulatedPeer, SimulatedImage['damaged']]>;
    readonly onEvent: Listeners<[SimulatedPeer, PeerEvent]>;
    readonly terms: { readonly degree: number; readonly slotCount: number };
    messageCount: number;
    messageBytes: number;
    isPaused(host: SimulatedPeer): boolean;
    pause(host: SimulatedPeer, forMs: number): void;
  };
  readonly options: SimulationOptions;
  readonly time: Timeline;
  readonly clocks: PeerClocks;
  readonly network: Network;
  readonly bandwidth: Bandwidth;
  readonly signaling: SimulatedSignaling;
  readonly tabs: Tabs;
  readonly pages: OpenPages;
};
