export { hasSimulatedPageEnded, simulatedStorage } from '../api/platform/simulated-storage.ts';
