// Serves files from a service worker.
export const ENTRY = 'files/worker';
