export { GrantError, type GrantErrorCode } from './errors.ts';
export {
  openGrants,
  type Decision,
  type Grants,
  type GrantsOptions,
  type GrantTerms,
} from './grants.ts';
export { generateKeys } from './keys.ts';
export type { Denial, Grant } from './rules.ts';
