export { decode, encode, isValue } from '../core/kernel/codec.ts';
export { whyUnstorable } from '../api/refused-value.ts';
