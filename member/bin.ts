#!/usr/bin/env node
import { fileURLToPath } from 'node:url';
import { runCommand } from './command.ts';
import { installedChromium } from './installed-chromium.ts';

/* The entry of `tabring-member` in the package. The build puts the page's files into a folder beside it. */

const PAGE_FOLDER = 'browser/';

const NO_CHROMIUM = `tabring-member needs Chromium or Chrome, and found neither. Install one:
  Debian:  sudo apt install chromium
  Fedora:  sudo dnf install chromium
  Alpine:  sudo apk add chromium
  Ubuntu, macOS, Windows:  Google Chrome, from https://www.google.com/chrome/
If it is in an unusual place, set CHROME_PATH to its executable.`;

await runCommand({
  home: process.cwd(),
  pageFolder: () => Promise.resolve(fileURLToPath(new URL(PAGE_FOLDER, import.meta.url))),
  async findChromium(report) {
    const path = await installedChromium(report);
    if (path === undefined) throw new Error(NO_CHROMIUM);
    return path;
  },
});
