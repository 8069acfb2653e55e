/** The explanation of `forgotten`. It is apart from the other errors, because most elements show only this one. */
export const LOGOUT_TEXTS = {
  'error.forgotten': 'Logged out',
  'advice.forgotten': 'The data has been removed from this browser.',
} as const;
