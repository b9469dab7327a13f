/** Jupyter takes its token in a header, the query or a login form, and then knows a browser by its cookie. */
import { send } from '../harness/calls.ts';
import { behindFront, startUnit } from '../harness/front.ts';
import type { Member } from '../harness/member.ts';

const configOf = (token: string): string => `c.NotebookApp.ip = '0.0.0.0'
c.NotebookApp.open_browser = False
c.NotebookApp.token = '${token}'
`;

export const jupyter: Member = behindFront({
  name: 'jupyter',
  packages: ['jupyter-notebook', 'python3-ipykernel'],
  port: 8_888,
  install: (host, secret) =>
    startUnit(host, 'jupyter', '/usr/bin/jupyter-notebook', {
      '/var/lib/jupyter/.jupyter/jupyter_notebook_config.py': configOf(secret),
    }),
  seed(caller) {
    const metadata = { kernelspec: { name: 'python3', display_name: 'Python 3' } };
    const body = JSON.stringify({ type: 'notebook', content: { nbformat: 4, nbformat_minor: 4, metadata, cells: [] } });
    const headers = { authorization: `token ${caller.secret}` };
    return send(caller, '/api/contents/sums.ipynb', { method: 'PUT', headers, body, expects: /sums\.ipynb/ });
  },
  calls: {
    api: (caller) =>
      send(caller, '/api/contents', { headers: { authorization: `token ${caller.secret}` }, expects: /sums\.ipynb/ }),
    // Jupyter writes its own token into this page.
    link: (caller) => send(caller, `/tree?token=${caller.secret}`, { expects: /data-jupyter-api-token/ }),
    page: (caller) =>
      send(caller, '/tree', {
        headers: { authorization: `token ${caller.secret}` },
        expects: /data-jupyter-api-token/,
      }),
  },
  drops: { 'ended streams': /streams/, 'lost memory': /memory/ },
  // The other members do not load Playwright.
  accompany: async (front) => (await import('./browser.ts')).browse(front),
});
