type RunnerPage = { readonly __WDS_WEB_SOCKET__: { readonly webSocket: WebSocket } };

/**
 * Tells the page that it goes into the back/forward cache. The test runner would take that for the page's end and close
 * its connection, so `close` does nothing meanwhile.
 */
export function dispatchPageHide(): void {
  const { webSocket } = (window as unknown as RunnerPage).__WDS_WEB_SOCKET__;

  webSocket.close = () => {};
  window.dispatchEvent(new PageTransitionEvent('pagehide', { persisted: true }));
  Reflect.deleteProperty(webSocket, 'close');
}
