/** An option of reads that is not part of the package's API. A backup reads each file once, so it must not fill the cache. */
export const PASSING = Symbol('passing');
