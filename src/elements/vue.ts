import type { LitElement } from 'lit';
/** @ts-ignore: an application without Vue has none of its types, and does not need these. */
import type { HTMLAttributes, PublicProps } from 'vue';

/** The events of each element. */
interface Events {
  'tab-ring': 'ringready' | 'ringerror';
  'tab-view': 'viewchange';
  'ring-status': never;
  'ring-view': 'peerselect';
  'ring-overview': 'peerselect';
  'ring-store': 'keyselect' | 'keyschange';
  'ring-log': never;
  'ring-transaction': never;
  'ring-outbox': never;
  'ring-data': never;
  'ring-history': never;
  'ring-invitation': 'forgotten';
  'ring-links': never;
  'ring-people': never;
  'ring-broadcast': never;
  'ring-watch': never;
  'ring-stream-tree': never;
  'ring-inspector': never;
  'ring-loops': never;
  'ring-drive': 'pathchange';
  'ring-site': never;
}

/** Vue's tools check the attribute `lines-max="5"` against the property `linesMax`, so its type must allow that text. */
type AttributeText<Tag, Name, Value> = Value extends number
  ? `${number}`
  : Tag extends 'tab-ring'
    ? Name extends 'iceServers'
      ? string
      : Value extends boolean
        ? `${Value}`
        : never
    : never;

/** Vue reserves `key`. */
type Properties<Tag, Element> = {
  readonly [Name in Exclude<keyof Element, keyof LitElement | 'key'>]?:
    | Element[Name]
    | AttributeText<Tag, Name, Element[Name]>
    | undefined;
};

type Listeners<Names extends string> = {
  readonly [Name in Names as `on${Capitalize<Name>}`]?: (
    event: Name extends keyof HTMLElementEventMap ? HTMLElementEventMap[Name] : Event,
  ) => void;
};

type Props<Tag extends keyof Events, Element> = Properties<Tag, Element> &
  Listeners<Events[Tag]> &
  Omit<HTMLAttributes, keyof Properties<Tag, Element>> &
  PublicProps;

/** The elements in Vue's templates. An element is known once the application imports its entry. */
export type VueElements = {
  [Tag in keyof Events & keyof HTMLElementTagNameMap]: new () => HTMLElementTagNameMap[Tag] & {
    readonly $props: Props<Tag, HTMLElementTagNameMap[Tag]>;
  };
};

/** @ts-ignore: an application may lack Vue's types. */
declare module 'vue' {
  interface GlobalComponents extends VueElements {}
}
