// Encrypted backups, kept by other browsers.
export const ENTRY = 'backup';
