export { beginLockWait, waitForLock } from '../runtime/page-locks.ts';
