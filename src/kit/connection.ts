export { Connection } from '../runtime/store/connection.ts';
export { withinDeadline } from '../runtime/store/deadline.ts';
