export { afterFirstRows, noteFirstRows, soonNeeded } from '../runtime/first-rows.ts';
