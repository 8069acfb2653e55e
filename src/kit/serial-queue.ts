export { SerialQueue } from '../runtime/serial-queue.ts';
