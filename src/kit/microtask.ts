export { inMicrotask } from '../runtime/microtask.ts';
