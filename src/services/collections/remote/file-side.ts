/* What the attachments of clients need. It loads with them. Not part of the package's API. */

export { isTransient } from '../local/offline/disk/failures.ts';
export { SavedFiles } from '../local/offline/saved-files.ts';
export { WaitingRoom } from '../local/offline/waiting-room.ts';
export type { Attachment } from '../model/attachment.ts';
export type { FileCall } from '../support/attachments.ts';
export { readAttachment, type FileRange } from '../support/file-reads.ts';
