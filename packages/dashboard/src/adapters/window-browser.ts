import type { Browser } from '../browser.ts';

export const windowBrowser: Browser = {
  send: (url, init) => fetch(url, init),
  nowMs: () => Date.now(),
  after: (delayMs, run) => {
    const timer = setTimeout(run, delayMs);
    return () => clearTimeout(timer);
  },
  load: (key) => localStorage.getItem(key),
  store: (key, value) => (value === null ? localStorage.removeItem(key) : localStorage.setItem(key, value)),
  download: (fileName, content) => {
    const href = URL.createObjectURL(content);
    Object.assign(document.createElement('a'), { href, download: fileName }).click();
    URL.revokeObjectURL(href);
  },
};
