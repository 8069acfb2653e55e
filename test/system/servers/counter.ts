import type {} from '../tabs/pages/ring.ts';

/* A counter in a network with a vault. These functions run in pages. */

export async function joinCounter(signaling: string): Promise<void> {
  const options = { network: 'counter', secret: 'a made-up secret for a test', vault: true };
  window.ring = await window.Tabring.join({ ...options, signaling });
}

/** Resolves to the new count. */
export function addOne(): Promise<number> {
  return window.ring!.transaction(async tx => {
    const count = 1 + ((await tx.get<number>('count')) ?? 0);
    tx.put('count', count);
    return count;
  });
}

export async function readCount(): Promise<number> {
  return (await window.ring!.get<number>('count')) ?? 0;
}
