// A web cache that browsers share.
export { CacheError, type CacheErrorCode } from './errors.ts';
export { respondFromCache } from './route.ts';
export type { CacheMetrics } from './shared-cache.ts';
export { webCache, type CachedFetch, type WebCacheOptions } from './web-cache.ts';
