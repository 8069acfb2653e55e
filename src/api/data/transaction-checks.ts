/**
 * For each transaction in which a layer has made calls: a function that throws if one of them was not awaited. It is
 * declared here, so that pages without layers need not load the rest.
 */
export const transactionChecks = new WeakMap<object, () => void>();
