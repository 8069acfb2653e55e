// For the layers that a page opens without a ring: clients, and readers of a view.
export { checkBuiltIns } from '../runtime/built-ins.ts';
