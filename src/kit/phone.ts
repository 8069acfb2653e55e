export { isPhone } from '../runtime/lifecycle/page-lifecycle.ts';
