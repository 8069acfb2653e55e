// The entry of tabring-streams.js, for a page without a bundler.
export * from '../../../elements/index.ts';
export * from '../index.ts';
export * from './index.ts';
