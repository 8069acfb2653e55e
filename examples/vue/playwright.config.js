import { defineConfig } from '@playwright/test';

export default defineConfig({
  timeout: 180_000,
  webServer: { command: 'vite build && vite preview --port 4176 --strictPort', port: 4176 },
  use: { launchOptions: { executablePath: process.env.CHROME_PATH } },
});
