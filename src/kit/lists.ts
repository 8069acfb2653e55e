export { groupBy, shuffled } from '../core/kernel/lists.ts';
export { pushTo, remember } from '../core/kernel/machine.ts';
