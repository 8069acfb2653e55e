export { Connection } from '../runtime/store/connection.ts';
