import { codeOfBits } from './codes.ts';
import { LinksError } from './errors.ts';

/*
 * A passkey's pairing code is its output of the WebAuthn extension PRF, which needs the user's verification. The code is not
 * in the user handle, which an authenticator may reveal without that. No server checks a signature, so the challenge is unused.
 */

/** ES256 and RS256. */
const ALGORITHMS = [-7, -257];

export function hasPasskeys(): boolean {
  return typeof PublicKeyCredential !== 'undefined';
}

/** Creates a passkey, and resolves to its code. */
export async function codeOfNewPasskey(network: string, name: string): Promise<string> {
  const credential = await ask(() =>
    navigator.credentials.create({
      publicKey: {
        challenge: randomBytes(),
        rp: { name },
        // A passkey with the same user id would replace an earlier one, which may be the last way to another list.
        user: { id: randomBytes(), name, displayName: name },
        pubKeyCredParams: ALGORITHMS.map(alg => ({ type: 'public-key', alg })),
        authenticatorSelection: { residentKey: 'required', userVerification: 'required' },
        extensions: extensionsOf(network),
      },
    }),
  );

  // Some authenticators give their output only when the passkey is used.
  const { prf } = credential.getClientExtensionResults();
  if (prf?.enabled && !prf.results) return codeOfPasskey(network, credential.rawId);
  return codeIn(credential);
}

/** Without `id`, the user chooses among the site's passkeys. */
export async function codeOfPasskey(network: string, id?: ArrayBuffer): Promise<string> {
  const credential = await ask(() =>
    navigator.credentials.get({
      publicKey: {
        challenge: randomBytes(),
        userVerification: 'required',
        allowCredentials: id ? [{ type: 'public-key', id }] : [],
        extensions: extensionsOf(network),
      },
    }),
  );
  return codeIn(credential);
}

function extensionsOf(network: string): AuthenticationExtensionsClientInputs {
  return { prf: { eval: { first: new TextEncoder().encode(`tabring links ${network}`) } } };
}

function codeIn(credential: PublicKeyCredential): string {
  const output = credential.getClientExtensionResults().prf?.results?.first;
  if (!output) {
    throw new LinksError('unsupported', 'this passkey cannot keep a secret: use a pairing link');
  }

  if (!ArrayBuffer.isView(output)) return codeOfBits(new Uint8Array(output));
  return codeOfBits(new Uint8Array(output.buffer, output.byteOffset, output.byteLength));
}

async function ask(request: () => Promise<Credential | null>): Promise<PublicKeyCredential> {
  if (!hasPasskeys()) throw new LinksError('unsupported', 'this browser has no passkeys');

  try {
    const credential = await request();
    if (credential) return credential as PublicKeyCredential;
  } catch (cause) {
    // Browsers do not tell a cancelled dialog from a missing passkey.
    const isCancelled = cause instanceof Error && /^(NotAllowed|Abort)Error$/.test(cause.name);
    if (!isCancelled) {
      const text = 'this page cannot use passkeys: they need https and a domain name';
      throw new LinksError('unsupported', text, { cause });
    }
  }
  throw new LinksError('aborted', 'no passkey was chosen');
}

function randomBytes(): Uint8Array<ArrayBuffer> {
  return crypto.getRandomValues(new Uint8Array(16));
}
