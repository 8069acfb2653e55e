// Static web sites, published from a folder.
export { SitesError, type SitesErrorCode } from './errors.ts';
export { localSitesHost } from './origin.ts';
export { openSites } from './sites.ts';
export type {
  PublishOptions,
  SiteFile,
  SiteFolder,
  Sites,
  SitesOptions,
  SiteVersion,
  Visit,
} from './types.ts';
