export {
  decode,
  decodeEnvelope,
  DEPTH_MAX,
  encode,
  ENCODED_BYTES_MAX,
  encodeEnvelope,
  ENVELOPE_DEPTH_MAX,
  isValue,
} from '../core/kernel/codec.ts';
export { prescan } from '../core/kernel/prescan.ts';
