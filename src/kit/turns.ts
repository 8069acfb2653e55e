export { Turns } from '../runtime/turns.ts';
