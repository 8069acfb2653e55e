// Static web sites, published from a folder.
export const ENTRY = 'sites';
