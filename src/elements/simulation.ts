// Separate from `index.ts`: a page with only a live ring does not need these.
export { RingOverviewElement } from './ring-overview/ring-overview.ts';
export { SimulatedRing } from './ring-overview/simulated-ring.ts';
export { findRings, type FoundRing, type RingsFound } from './ring-overview/rings.ts';
export type { ReactSimulationElements } from './react-simulation.ts';
