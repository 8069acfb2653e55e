/** The version in `package.json`, which a page cannot read. */
export const RELEASE = '0.10.0';
