import * as v from 'valibot';

export const CARD = v.object({
  id: v.string(),
  list: v.string(),
  place: v.string(),
  title: v.string(),
});
export const COMMENT = v.object({
  id: v.string(),
  card: v.string(),
  at: v.string(),
  text: v.string(),
});
export const PICTURE = v.object({ id: v.string(), bytes: v.instance(Uint8Array) });

export type Card = v.InferOutput<typeof CARD>;
export type Comment = v.InferOutput<typeof COMMENT>;
export type Picture = v.InferOutput<typeof PICTURE>;
