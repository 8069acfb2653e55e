export { countLeading } from '../core/kernel/machine.ts';
