export { trustedWorkerUrl } from '../runtime/trusted-url.ts';
