// The entry of tabring-files.js, for a page without a bundler.
export * from '../../elements/index.ts';
export * from '../../files/index.ts';
export { registerFileWorker } from '../../files/worker/index.ts';
export * from '../index.ts';
export * from './index.ts';
