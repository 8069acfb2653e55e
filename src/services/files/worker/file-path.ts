/** The folder of all URLs of files. It may lie anywhere in the service worker's scope. */
export const FOLDER = 'tabring-files';

const PATH = /\/tabring-files\/([\da-f]{16})\/([\da-f]{64})$/;

/** The network's token and the file's id in a URL; null if it is not the URL of a file. */
export function parseFilePath({ pathname }: URL): { network: string; id: string } | null {
  const [, network, id] = PATH.exec(pathname) ?? [];
  return network === undefined || id === undefined ? null : { network, id };
}

/** Whether this URL, or link, is that of a file with the option `download`. */
export function isDownload({ pathname, search }: Pick<URL, 'pathname' | 'search'>): boolean {
  return PATH.test(pathname) && new URLSearchParams(search).has('download');
}

/** The topic under which tabs answer for the files of a network. */
export function topicOf(network: string): string {
  return `files/${network}`;
}
