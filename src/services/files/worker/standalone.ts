// The entry of tabring-worker.js, for an application without a service worker of its own.
import { controlOpenPages } from './control.ts';
import { respondWithFile } from './respond-with-file.ts';
import { workerScope } from './scope.ts';

controlOpenPages();
workerScope().addEventListener('fetch', event => void respondWithFile(event));
