/* What the attachments of clients need. It loads with them. Not part of the package's API. */

export type { Device, DiskTransaction } from '../local/offline/disk/device.ts';
export { failureOf, isTransient } from '../local/offline/disk/failures.ts';
export type { Action } from '../local/offline/disk/records.ts';
export type { WaitingPorts } from '../local/offline/engine.ts';
export { attachmentsOf, isFileId, type Attachment } from '../model/attachment.ts';
export type { FileCall } from '../support/attachments.ts';
export { readAttachment, type FileRange } from '../support/file-reads.ts';
export type { DraftRun } from '../local/offline/copy/draft.ts';
export { sourceOf } from '../model/folded.ts';
