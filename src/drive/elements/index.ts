// Defines `<ring-drive>`.
export const ENTRY = 'drive/elements';
