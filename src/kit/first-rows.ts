export { afterFirstRows, firstCopies, noteFirstRows, soonNeeded } from '../runtime/first-rows.ts';
