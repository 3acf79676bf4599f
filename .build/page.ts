// Bundles the page of the viewer into one HTML file without references to other files.

import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { type Built, bundle } from './bundles.ts';
import { licensesOf } from './licenses.ts';

export async function buildPage(): Promise<Built> {
  const entryPoints = ['src/ui/viewer/page/main.tsx'];
  const { inputs, files } = await bundle({
    entryPoints,
    outdir: '.',
    minify: true,
    target: 'es2022',
  });
  const read = (name: string): string =>
    Buffer.from(files[name] ?? '')
      .toString()
      .trim();
  const own = `dsys\n\n${readFileSync('LICENSE', 'utf8').trim()}`;
  const page = pageOf(read('main.js'), read('main.css'), licensesOf('This page', inputs, [own]));
  return { inputs, files: { 'dist/viewer.html': page } };
}

/** The browser runs no script but this one, and the page can only reach its own server. */
function pageOf(script: string, style: string, licenses: string): string {
  const hash = createHash('sha256').update(script).digest('base64');
  const policy = [
    "default-src 'none'",
    `script-src 'sha256-${hash}'`,
    "style-src 'unsafe-inline'",
    "connect-src 'self'",
    "base-uri 'none'",
    "form-action 'none'",
  ].join('; ');
  return `<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta http-equiv="Content-Security-Policy" content="${policy}">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="color-scheme" content="light dark">
<title>dsys</title>
<style>${style}</style>
</head>
<body>
<div id="app"></div>
<script type="application/json" id="facts">{"facts":null}</script>
<script>${script}</script>
<!--
${licenses.replaceAll('--', '- -')}-->
</body>
</html>
`;
}
