export { postStoredNotice, watchStoredNotices } from '../runtime/stored-notice.ts';
