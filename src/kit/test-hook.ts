export { testHook, type OutboxReport } from '../api/platform/test-hook.ts';
