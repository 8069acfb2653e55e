// The entry of tabring-files.js, for a page without a bundler.
export * from '../../../elements/index.ts';
export * from '../../../services/files/index.ts';
export { registerFileWorker } from '../../../services/files/worker/index.ts';
export * from '../index.ts';
export * from './index.ts';
