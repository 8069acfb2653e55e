/* What the attachments of a gateway need. It loads with them. Not part of the package's API. */

export { attachmentsOf, type Attachment } from '../model/attachment.ts';
export {
  holdingKey,
  holdingsOf,
  NO_USAGE,
  USED,
  type Holding,
  type Usage,
} from '../ring/attachments/ledger.ts';
export type { Attacher, Charge } from '../support/attachments.ts';
export { latestOpened, openedNames } from '../support/opened-collections.ts';
