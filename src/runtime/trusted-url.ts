/** The part of the Trusted Types API that is used here. */
type Policy = { createScriptURL(url: string): unknown };
type PolicyFactory = { createPolicy(name: string, rules: Policy): Policy };

/** Null if the browser has no Trusted Types, or the page does not allow the policy. */
let policy: Policy | null | undefined;

/**
 * The URL of one of the library's workers, in the form that a page with Trusted Types accepts. The policy accepts every
 * URL, so no entry may export this function.
 */
export function trustedWorkerUrl(url: string | URL): string {
  if (policy === undefined) policy = createPolicy();
  // TypeScript's declarations of the workers know no `TrustedScriptURL`.
  return (policy?.createScriptURL(String(url)) ?? url) as string;
}

function createPolicy(): Policy | null {
  const factory = Reflect.get(globalThis, 'trustedTypes') as PolicyFactory | undefined;
  try {
    return factory?.createPolicy('tabring', { createScriptURL: url => url }) ?? null;
  } catch {
    return null; // The browser has reported the violation. The page's default policy may still accept the plain URL.
  }
}
