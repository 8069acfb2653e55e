// Defines `<ring-site>`.
export const ENTRY = 'sites/elements';
