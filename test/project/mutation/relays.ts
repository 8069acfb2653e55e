import { mutantsOf, type Area } from './mutant.ts';

/** Links through a third peer. */
export const relaysArea: Area = {
  name: 'relays',
  tests: ['test/core/peer/relays.test.ts'],
  mutants: mutantsOf({
    'src/core/peer/relays.ts': {
      'relay-takes-former-frames': {
        source: ` || link.address.link !== message.link) {`,
        replacement: `) {`,
        why: 'The goodbye of a former run ends the next one.',
      },
      'relay-opens-for-any-run': {
        source: `toIncarnation !== ring.self.incarnation || incarnation < known`,
        replacement: `incarnation < known`,
        why: 'A run takes a link that was opened to the run before it.',
      },
      'relay-carries-any-name': {
        source: ` && isForMe !== (from === sender) && `,
        replacement: ` && `,
        why: 'A peer says goodbye in the name of another.',
      },
      'relay-kept-when-silent': {
        source: `if (suspect === peer || suspect === link.relay) this.#search.start(peer, null);`,
        replacement: `void [suspect, peer, link];`,
        why: 'The links of a crashed relay stay dead for twenty seconds.',
      },
      'relay-never-dials': {
        source: `if (!way) return;`,
        replacement: `if (!way || to) return;`,
        why: 'In a large ring, a tab that reaches one peer gets no link to its neighbours.',
      },
      'relayed-for-good': {
        source: `this.#parts.links.connect(peer, whereabouts, out, 'direct');`,
        replacement: `void whereabouts;`,
        why: 'A link stays relayed although a direct one has become possible.',
      },
    },
    'src/core/peer/relayed-link.ts': {
      'relay-without-window': {
        source: `offset - acknowledged >= RELAY_WINDOW_BYTES`,
        replacement: `offset < acknowledged`,
        why: 'All that a slow receiver has not taken waits at the relay.',
      },
      'relay-ignores-gaps': {
        source: `offset !== channel.received || `,
        replacement: ``,
        why: 'A link loses messages, and stays open.',
      },
    },
    'src/core/peer/relay-search.ts': {
      'relay-always-on-not-first': {
        source: `(first.length > 0 ? first : all)`,
        replacement: `all`,
        why: 'Tabs that may close at any time relay, although an always-on peer could.',
      },
      'relay-never-nested': {
        source: `round < NESTED_ROUND ? 1 : RELAY_DEPTH_MAX`,
        replacement: `1`,
        why: 'A tab whose only contact is behind a router itself gets no link to its neighbours.',
      },
    },
    'src/core/peer/peer.ts': {
      'relayed-goodbye-last': {
        source: `relays.depthOf(b) - relays.depthOf(a)`,
        replacement: `relays.depthOf(a) - relays.depthOf(b)`,
        why: 'The relay hangs up before it has passed the goodbye on.',
      },
      'relayed-promise-dropped': {
        source: `return out.send(input.to, input.message);`,
        replacement: `return;`,
        why: 'No vote arrives over a relayed link.',
      },
    },
  }),
};
