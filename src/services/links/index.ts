/*
 * `tabring/links`: a person's groups and name, on all their devices.
 */

export { isPairingCode } from './codes.ts';
export { LinksError, type LinksErrorCode } from './errors.ts';
export {
  openLinks,
  type EraseOptions,
  type ImportedGroup,
  type Links,
  type LinksOptions,
  type PairOptions,
  type PairQuestion,
} from './links.ts';
export type { LinksState, ListedGroup } from './state.ts';
