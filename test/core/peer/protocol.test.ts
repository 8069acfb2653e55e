import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { ROOT } from '../../../scripts/root.ts';
import { HANDLERS } from '../../../src/core/peer/message-handlers.ts';
import { LINKED, ROUTED } from '../../../src/core/peer/protocol.ts';

/** The types of all message schemas in a folder of src/core. */
function declaredIn(folder: string): string[] {
  const path = join(ROOT, 'src/core', folder);
  return readdirSync(path, { recursive: true, encoding: 'utf8' })
    .filter(name => name.endsWith('.ts'))
    .flatMap(name => [
      ...readFileSync(join(path, name), 'utf8').matchAll(/type: v\.literal\('(\w+\.\w+)'\)/g),
    ])
    .map(([, type]) => type!);
}

describe('the registration of messages', () => {
  it('covers every schema, so that no message is dropped as unknown', () => {
    const declared = ['ring', 'routing', 'messaging', 'replication', 'transaction'].flatMap(
      declaredIn,
    );
    const registered = new Set([...LINKED.keys(), ...ROUTED.keys()]);
    expect([...registered]).to.have.members([...new Set(declared)]);
  });

  it('has a handler for every type', () => {
    for (const [type, { name }] of LINKED) {
      expect(HANDLERS[name], type).to.have.property('onMessage');
    }
    for (const [type, { name }] of ROUTED) {
      expect(HANDLERS[name], type).to.have.property('onDelivery');
    }
  });
});
