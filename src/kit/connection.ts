export { isDisconnected } from '../runtime/store/connection.ts';
