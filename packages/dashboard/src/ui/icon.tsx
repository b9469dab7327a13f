const CIRCLE = 'M8 1.75a6.25 6.25 0 1 0 0 12.5 6.25 6.25 0 0 0 0-12.5Z';

/** Each tone has its own shape, so that color is never the only sign. */
const paths = {
  good: `${CIRCLE}M5.4 8.2l1.8 1.8 3.4-3.8`,
  warn: 'M8 2 14.5 13.5h-13L8 2ZM8 6.5v3M8 11.5v.01',
  bad: 'M5.4 1.75h5.2l3.65 3.65v5.2l-3.65 3.65H5.4L1.75 10.6V5.4ZM6 6l4 4M10 6l-4 4',
  busy: `${CIRCLE}M8 4.75V8l2.25 1.5`,
  neutral: `${CIRCLE}M5.5 8h5`,
  check: 'M3.5 8.5l3 3 6-7',
  copy: 'M5.75 5.75h8v8h-8ZM10.25 3.5V2.25h-8v8H3.5',
  lock: 'M3.5 7.25h9v6.5h-9ZM5.5 7.25V5a2.5 2.5 0 0 1 5 0v2.25',
  theme: `${CIRCLE}M8 1.75v12.5M8 5h5.3M8 8h6M8 11h5.3`,
};

export type Tone = 'good' | 'warn' | 'bad' | 'busy' | 'neutral';

export function Icon({ name }: { readonly name: keyof typeof paths }) {
  return (
    <svg class="icon" viewBox="0 0 16 16" aria-hidden="true">
      <path d={paths[name]} />
    </svg>
  );
}
