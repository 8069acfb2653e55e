import { respondFromCache } from '../../../src/cache/index.ts';
import { controlOpenPages, workerScope } from '../../../src/files/worker/index.ts';

// A service worker whose query names the prefix of its cache.
const prefixes = new URLSearchParams(location.search).getAll('prefix');

controlOpenPages();
workerScope().addEventListener('fetch', event => void respondFromCache(event, prefixes));
