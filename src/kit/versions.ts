export { compareVersions } from '../core/kernel/version-order.ts';
