// A web cache that browsers share.
export const ENTRY = 'cache';
