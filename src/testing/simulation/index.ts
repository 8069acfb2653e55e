/*
 * `tabring/testing/simulation`: clients for the gateways of a simulation.
 */

import type { Simulation } from '../../simulation/index.ts';
import { Device, type SimulatedDevice } from './simulated-device.ts';

export type { SimulatedDevice } from './simulated-device.ts';

/** Adds a client's browser with an empty disk to the simulation. It can be disconnected, crashed and reloaded. */
export function simulatedDevice(simulation: Simulation): SimulatedDevice {
  if (typeof simulation?.openEnvironment !== 'function') {
    throw new TypeError('simulatedDevice must be given a Simulation');
  }
  return new Device(simulation);
}
