import { shardQuery } from '../bootstrap/shard.ts';
import { parseSignalingAddress } from '../bootstrap/signaling-address.ts';
import { VAULT_PATH } from './frames.ts';
import type { VaultSite, VaultSocket } from './vault-contract.ts';

/** Opens a page's WebSockets to the vault of this network. */
export function connectorOf(signaling: string, network: string): VaultSite['connect'] {
  const base = parseSignalingAddress(signaling).url.replace(/^http/, 'ws');
  return listener => connect(base + VAULT_PATH + shardQuery(network), listener);
}

function connect(url: string, listener: Parameters<VaultSite['connect']>[0]): VaultSocket {
  const socket = new WebSocket(url);
  const early: Uint8Array[] = [];
  const send = (frame: Uint8Array): void => {
    if (socket.readyState === WebSocket.CONNECTING) early.push(frame);
    else if (socket.readyState === WebSocket.OPEN) socket.send(frame as Uint8Array<ArrayBuffer>);
  };
  socket.binaryType = 'arraybuffer';
  socket.onopen = () => early.splice(0).forEach(send);
  socket.onmessage = ({ data }) =>
    listener.onFrame(new Uint8Array(typeof data === 'string' ? [] : (data as ArrayBuffer)));
  socket.onclose = () => listener.onClose();
  return { send, close: () => socket.close() };
}
