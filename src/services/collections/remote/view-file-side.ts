/* What the attachments of published views need. It loads with them. Not part of the package's API. */

export { readAttachment } from '../support/file-reads.ts';
