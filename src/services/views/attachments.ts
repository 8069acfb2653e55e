export { readAttachment } from '../collections/remote/view-file-side.ts';
export { observeKeys, readPublished, sourceOf } from '../files/attachments/view-side.ts';
