import { statSync } from 'node:fs';
import { defineConfig } from 'vite';
import { VitePWA } from 'vite-plugin-pwa';

const icons = [{ src: 'icon.svg', sizes: 'any', type: 'image/svg+xml' }];
const isOfThisBuild = ({ url }) => statSync(`dist/${url}`).mtimeMs >= performance.timeOrigin;

export default defineConfig({
  build: { emptyOutDir: false }, // An open tab without the worker still loads the files of its own build.
  plugins: [
    // The worker stores every file of the build, including those that tabring loads on demand.
    // A new build takes over when all tabs of the old one are closed.
    VitePWA({
      manifest: { name: 'Expenses', short_name: 'Expenses', theme_color: '#007a50', icons },
      workbox: {
        clientsClaim: true,
        navigateFallback: null,
        ignoreURLParametersMatching: [/./], // Messengers add a query to the links that they open.
        manifestTransforms: [files => ({ manifest: files.filter(isOfThisBuild) })],
      },
    }),
  ],
  server: { proxy: { '/signaling': { target: 'http://127.0.0.1:9000', ws: true } } },
});
