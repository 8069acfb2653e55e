/** A tab that is alone sends no messages, and is killed after this time. */
const WAIT_MS = 500;

/**
 * Simulates a crash: lets `messageCount` more WebRTC messages through, then drops everything, including the goodbye
 * of a closing page, and navigates to `address`.
 */
export function endSuddenly(messageCount: number, address: string): void {
  const { send } = RTCDataChannel.prototype;
  let leftCount = messageCount;
  let isOver = false;
  const end = (): void => {
    if (isOver) return;
    isOver = true;
    BroadcastChannel.prototype.postMessage = () => undefined;
    // Capturing listeners run first, so the library's listener is never called.
    addEventListener('pagehide', event => event.stopImmediatePropagation(), { capture: true });
    location.replace(address);
  };
  RTCDataChannel.prototype.send = function (this: RTCDataChannel, data: unknown): void {
    if (leftCount-- > 0) send.call(this, data as ArrayBufferView<ArrayBuffer>);
    else end();
  };
  setTimeout(() => {
    leftCount = 0;
    end();
  }, WAIT_MS);
}
