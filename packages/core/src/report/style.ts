/** The style sheet of a report. Paper always gets the light theme. */
export const REPORT_STYLE = `
:root { color-scheme: light; --page: #fff; --text: #1b1f24; --muted: #555e69; --line: #d5dae0; --warn: #8a4600; }
@media screen and (prefers-color-scheme: dark) {
  :root { color-scheme: dark; --page: #14171b; --text: #e6e9ed; --muted: #a3adb8; --line: #39414a; --warn: #f2b866; }
}
body { margin: 0; background: var(--page); color: var(--text); font: 15px/1.5 system-ui, sans-serif; }
main { max-width: 60rem; margin: auto; padding: 2rem 1rem; overflow-wrap: anywhere; }
h1 { margin: 0; font-size: 1.7rem; }
h2 { margin: 2rem 0 0.75rem; padding-top: 1rem; border-top: 2px solid var(--line); font-size: 1.25rem; }
h3 { margin: 1.75rem 0 0.5rem; font-size: 1.05rem; }
h2, h3 { break-after: avoid; }
p, ul { margin: 0.5rem 0; }
ul { padding-left: 1.25rem; }
strong { color: var(--warn); }
small { display: block; font-size: 0.85rem; }
small, dt, th { color: var(--muted); }
time { white-space: nowrap; font-variant-numeric: tabular-nums; }
dl { display: grid; grid-template-columns: 6.5rem 1fr; gap: 0.25rem 0.5rem; }
dd { margin: 0; }
pre { padding: 0.75rem; border: 1px solid var(--line); white-space: pre-wrap; }
table { width: 100%; border-collapse: collapse; }
tr { border-bottom: 1px solid var(--line); break-inside: avoid; }
th, td { min-width: 6rem; padding: 0.4rem 1rem 0.4rem 0; text-align: left; vertical-align: top; }
th { font-size: 0.85rem; }
@media screen and (max-width: 44rem) {
  thead { display: none; }
  tr { display: block; padding: 0.5rem 0; }
  td { display: grid; grid-template-columns: 6.5rem 1fr; gap: 0.5rem; padding: 0.1rem 0; }
  td::before { content: attr(data-title); color: var(--muted); }
}
@page { margin: 15mm; }
@media print { body { font-size: 10pt; } main { padding: 0; } }
`;
