import { defineConfig } from '@playwright/test';

export default defineConfig({
  timeout: 180_000,
  expect: { timeout: 60_000 },
  webServer: { command: 'npm start -- --port 4174', port: 4174, timeout: 120_000 },
  use: {
    launchOptions: { executablePath: process.env.CHROME_PATH },
    extraHTTPHeaders: { 'accept-encoding': 'identity' }, // Saves the server from compressing the build.
    locale: 'en-GB',
    reducedMotion: 'reduce',
    serviceWorkers: 'block', // The worker stores the whole build, so a person gets it only if the test needs it.
    viewport: { width: 390, height: 800 },
  },
});
