const format = new Intl.NumberFormat('en-US');

export function formatNumber(value: number): string {
  return format.format(value);
}

/** `1 host`, `100,000 hosts`. */
export function counted(count: number, noun: string): string {
  return `${formatNumber(count)} ${noun}${count === 1 ? '' : 's'}`;
}
