import { respondFromCache } from '../../../../src/apps/cache/index.ts';
import { controlOpenPages, workerScope } from '../../../../src/services/files/worker/index.ts';

// A service worker whose query names the prefix of its cache.
const prefixes = new URLSearchParams(location.search).getAll('prefix');

controlOpenPages();
workerScope().addEventListener('fetch', event => void respondFromCache(event, prefixes));
