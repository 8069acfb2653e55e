export { beginLockWait, heldLocks, waitForLock } from '../runtime/page-locks.ts';
