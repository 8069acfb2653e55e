export { RunningClock } from '../runtime/running-clock.ts';
