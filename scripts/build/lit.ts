// The entry of browser/lit.js: the copy of Lit that the elements use, for a page's own elements.
export * from 'lit';
