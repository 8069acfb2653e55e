export { afterFirstRows, noteFirstRows } from '../runtime/first-rows.ts';
