import { COLOUR_COUNT, colourIndexOf, nameHashOf } from '../../core/kernel/peer-colour.ts';
import { isVaultPeer } from '../../core/kernel/vault-peer.ts';

/** The first word of a name, with its colour on a light and on a dark surface. Each has a text contrast of 4.5. */
const COLOURS = [
  ['Amber', '#8f5a00', '#fbbf24'],
  ['Blue', '#1d4ed8', '#7aa7ff'],
  ['Brown', '#7a4a2b', '#d2a07e'],
  ['Coral', '#c2410c', '#ff9470'],
  ['Cyan', '#0e7490', '#22d3ee'],
  ['Green', '#15773a', '#4ade80'],
  ['Olive', '#5f6f0f', '#bfd04a'],
  ['Pink', '#c0267e', '#f78fc7'],
  ['Plum', '#7e22ce', '#cf9bfb'],
  ['Red', '#c01c28', '#ff7f7f'],
  ['Slate', '#4b5a70', '#aebccf'],
  ['Teal', '#0b766f', '#2dd4bf'],
] as const satisfies { readonly length: typeof COLOUR_COUNT };

/** The second word. No word has more than five letters, so that names fit beside a ring on a phone. */
const ANIMALS =
  `Ant Bat Bear Bee Bison Camel Carp Cat Cobra Cod Crab Crane Crow Deer Dingo Dove Duck Eagle Eel Egret
  Elk Emu Finch Fox Frog Gecko Goat Goose Gull Hare Hawk Heron Horse Hyena Ibex Ibis Jay Kiwi Koala Lark Lemur Lion
  Llama Lynx Mole Moose Moth Mouse Newt Orca Otter Owl Panda Puma Quail Raven Robin Seal Shark Stork Swan Tiger Wolf
  Zebra`.split(/\s+/);

const ID_LENGTH_MIN = 2;
const ID_LENGTH_MAX = 8;

function colourEntry(id: string): (typeof COLOURS)[number] {
  return COLOURS[colourIndexOf(id)] ?? COLOURS[0];
}

/**
 * A readable name for a peer, such as "Teal Otter". It is derived from the id, so it is the same in every tab. There
 * are 768 names: two peers can have the same one. The peer of a vault is called "Vault".
 */
export function peerName(id: string): string {
  if (isVaultPeer(id)) return 'Vault';
  const animal = ANIMALS[Math.floor(nameHashOf(id) / COLOUR_COUNT) % ANIMALS.length];
  return `${colourEntry(id)[0]} ${animal}`;
}

/** The colour in a peer's name, as a CSS colour that follows `color-scheme`. */
export function peerColour(id: string): string {
  const [, light, dark] = colourEntry(id);
  return `light-dark(${light}, ${dark})`;
}

/** The names of these peers. Peers with the same name get the first characters of their ids as a third word. */
export function peerNames<T extends string>(ids: readonly T[]): ReadonlyMap<T, string> {
  const namesakes = new Map<string, T[]>();
  for (const id of new Set(ids)) {
    const name = peerName(id);
    namesakes.set(name, [...(namesakes.get(name) ?? []), id]);
  }
  const names = new Map<T, string>();
  for (const [name, group] of namesakes) {
    const length = distinctLength(group);
    for (const id of group) {
      names.set(id, group.length > 1 ? `${name} ${shortName(id, length)}` : name);
    }
  }
  return names;
}

function distinctLength(ids: readonly string[]): number {
  for (let length = ID_LENGTH_MIN; length < ID_LENGTH_MAX; length++) {
    if (new Set(ids.map(id => shortName(id, length))).size === ids.length) return length;
  }
  return ID_LENGTH_MAX;
}

/** A name as the two lines of a label. */
export function nameLines(name: string): string[] {
  const [first = '', ...rest] = name.split(' ');
  return rest.length === 0 ? [first] : [first, rest.join(' ')];
}

/**
 * The first characters of a peer's id. An id comes from the network and may contain any text, so invisible characters
 * and those that change the direction of text are replaced by dots.
 */
export function shortName(id: string, length = 4): string {
  return Array.from(id)
    .slice(0, length)
    .join('')
    .replace(/[\p{C}\p{Z}]/gu, '·');
}
