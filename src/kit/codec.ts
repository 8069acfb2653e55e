export { decode, encode, isValue } from '../core/kernel/codec.ts';
