// Apart from the codec, so that a page which maps the imports of a layer by hand needs no entry for MessagePack.
export { whyUnstorable } from '../api/refused-value.ts';
