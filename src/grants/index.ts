// Signed permissions that can be delegated and revoked.
export const ENTRY = 'grants';
