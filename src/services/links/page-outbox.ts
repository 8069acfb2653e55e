/* A dynamic import of the whole entry would keep a bundler from dropping the exports that the page does not use. */

export { outbox, Outbox } from '../collections/index.ts';
