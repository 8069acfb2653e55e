/** The window that shows a node. In a frame or popup, it may not be the one that runs this script. */
export function windowOf(node: Node): typeof globalThis {
  return node.ownerDocument?.defaultView ?? globalThis;
}
