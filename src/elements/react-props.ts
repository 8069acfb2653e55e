/** @ts-ignore: an application without React has none of its types, and does not need these. */
import type { DetailedHTMLProps, HTMLAttributes } from 'react';

/** The props of an element in JSX: those of HTML, these of its properties, and these attributes with a hyphen. */
export type ReactProps<
  Element,
  Names extends keyof Element,
  Attributes extends string = never,
> = DetailedHTMLProps<HTMLAttributes<Element>, Element> & {
  readonly [Name in Names]?: Element[Name] | undefined;
} & { readonly [Name in Attributes]?: number | string | undefined };
