// Files that are stored in pieces, fetched from several peers and kept in several browsers.
export const ENTRY = 'files';
