import { Tabring } from '../../src/index.ts';
import { collection } from '../../src/services/collections/index.ts';

type Task = { id: number; title: string; isDone: boolean };

/** The test network replaces the address of the server. */
async function open() {
  const ring = await Tabring.join({
    network: location.search,
    secret: 'the secret of this benchmark',
    signaling: '/signaling',
    vault: true,
  });
  return { ring, tasks: () => collection<Task>(ring, 'tasks') };
}

declare global {
  interface Window {
    family: ReturnType<typeof open>;
  }
}

window.family = open();
