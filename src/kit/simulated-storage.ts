export { simulatedStorage } from '../api/platform/simulated-storage.ts';
