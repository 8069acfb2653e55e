export {
  hasSimulatedPageEnded,
  simulatedBrowsers,
  simulatedStorage,
} from '../api/platform/simulated-storage.ts';
