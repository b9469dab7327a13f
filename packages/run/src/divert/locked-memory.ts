/** Before Linux 5.11, BPF objects count as locked memory. The kernel adds up those of all of root's processes. */

/** Returns whether the kernel with this release, such as `5.10.0-28-amd64`, applies the locked-memory limit to BPF. */
export function chargesLockedMemory(release: string): boolean {
  const [major = Number.NaN, minor = Number.NaN] = release.split('.').map((part) => Number.parseInt(part, 10));
  return major < 5 || (major === 5 && minor < 11);
}
