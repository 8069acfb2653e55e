export { waitForLock } from '../runtime/page-locks.ts';
