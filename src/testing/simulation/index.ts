/*
 * `tabring/testing/simulation`: clients for the gateways of a simulation, and readers for its views.
 */

import type { Simulation } from '../../simulation/index.ts';
import { Device, type SimulatedDevice } from './simulated-device.ts';
import { Reader, type SimulatedReader } from './simulated-reader.ts';

export type { SimulatedDevice } from './simulated-device.ts';
export type { SimulatedReader } from './simulated-reader.ts';

/** Adds a client's browser with an empty disk to the simulation. It can be disconnected, crashed and reloaded. */
export function simulatedDevice(simulation: Simulation): SimulatedDevice {
  if (typeof simulation?.openEnvironment !== 'function') {
    throw new TypeError('simulatedDevice must be given a Simulation');
  }
  return new Device(simulation);
}

/** Adds the browser of a person with a read link to the simulation. It has no copy of any view. */
export function simulatedReader(simulation: Simulation): SimulatedReader {
  if (typeof simulation?.openEnvironment !== 'function') {
    throw new TypeError('simulatedReader must be given a Simulation');
  }
  return new Reader(simulation);
}
