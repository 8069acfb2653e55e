// Folders, versions and a trash on top of files.
export const ENTRY = 'drive';
