/** The traffic of links, in both directions; several messages may travel in one frame. */
export type Traffic = {
  framesIn: number;
  framesOut: number;
  messagesIn: number;
  messagesOut: number;
  bytesIn: number;
  bytesOut: number;
};

/** The traffic of one link, the frames that it dropped as malformed, and the bytes that it has not sent yet. */
export type LinkTraffic = Traffic & {
  readonly malformedCount: number;
  readonly queuedBytes: number;
};

export function noTraffic(): Traffic {
  return { framesIn: 0, framesOut: 0, messagesIn: 0, messagesOut: 0, bytesIn: 0, bytesOut: 0 };
}
